//! The table of a DJ's settings.

use autoradio_machine::{Dj, Slot};
use autoradio_proto::admin::DjSettings;
use autoradio_text::InvalidValue;

use crate::{
    Kind::{Integer, Items, Switch, Time},
    Resource, Setting,
    resource::settings_table,
    stored::{Stored, Style},
    value::reason,
};

settings_table! {
    Dj as DjSettings, Tidy;
    fields {
        slots: Setting::new(
            "slot",
            "Times",
            Items("SLOT", Slot::PER_DJ_MAX),
            "A weekly time in the station's time zone, such as \"Tue 20:00-22:00\" or \"Mon-Fri 7-9am\"",
        )
        .restriction()
        .parser(|text| Slot::parse_all(&[text.to_owned()]).map(|_| text.into()).map_err(reason)),
        any_time: Setting::new(
            "any-time",
            "Any time",
            Switch,
            "Let a DJ without times or shows go on air whenever they like. It is off once a DJ has had a time",
        )
        .default("true")
        .restriction(),
        priority: Setting::new(
            "priority",
            "Priority",
            Integer(Dj::PRIORITIES),
            "Of all connected sources, the one with the highest priority is on air. The mount's own user has 0. A DJ \
             who is on air keeps the old priority until they go off air",
        )
        .default("0"),
        from_ms: Setting::new("from", "Valid from", Time, "When the DJ's access starts").restriction(),
        until_ms: Setting::new("until", "Valid until", Time, "When the DJ's access ends. A connected DJ is then disconnected").restriction(),
        library: Setting::new(
            "library",
            "May play from the library",
            Switch,
            "Let the DJ play and download the mount's tracks and the shared ones on their page",
        ),
    }
    other { password_hash }
}

impl Resource for Dj {
    type Settings = DjSettings;

    fn read(&self) -> DjSettings {
        read_fields(self, Combined {})
    }

    fn update(&mut self, settings: &DjSettings) -> Result<(), InvalidValue> {
        update_fields(self, settings)
    }

    fn reset(&mut self, field: &str) {
        reset_field(self, field);
    }
}
