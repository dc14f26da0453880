//! The table of a download's settings.

use autoradio_machine::library::{Download, InsertRule};
use autoradio_proto::admin::DownloadSettings;
use autoradio_text::{
    InvalidValue,
    duration::{HOUR, MINUTE},
    invalid, redact,
};

use crate::{
    Kind::{List, LongDuration, Switch, Text},
    Resource, Setting,
    resource::settings_table,
    stored::{Stored, Style},
};

settings_table! {
    Download as DownloadSettings, Tidy;
    fields {
        path: Setting::new("path", "Track", Text("PATH"), "The track's path in the library, such as News/latest.mp3")
            .argument(),
        every_s: Setting::new("every", "Interval", LongDuration(Download::EVERY_S), "Check the URL at this interval")
            .default("15m, unless there are times of the day")
            .usual_unit(MINUTE),
        at: Setting::new(
            "at",
            "Times of the day",
            List("TIME", InsertRule::TIMES_MAX),
            "Check the URL at these times of each day, such as 05:50",
        ),
        max_age_s: Setting::new(
            "max-age",
            "Maximum age",
            LongDuration(Download::MAX_AGE_S),
            "How long a file may play after it was published. An older one is skipped",
        )
        .default("24h, or a day more than the interval of a weekly or monthly feed")
        .usual_unit(HOUR),
        allow_private: Setting::new(
            "allow-private",
            "Allow private addresses",
            Switch,
            "Let the download fetch from private addresses",
        )
        .limits("only an owner may set it"),
    }
    combined {
        url: Option<String> = Setting::new(
            "url",
            "URL",
            Text("URL"),
            "An audio file or a podcast feed. It may have USER:PASSWORD@ before the host, and placeholders for the date, \
             such as {yyyy}{mm}{dd}",
        )
        .argument(),
    }
    other { mount, url, state }
}

impl Resource for Download {
    type Settings = DownloadSettings;

    fn read(&self) -> DownloadSettings {
        let settings = read_fields(self, Combined { url: Some(redact::url(&self.url)) });
        DownloadSettings { every_s: self.interval_s(), max_age_s: Some(self.max_age_s()), ..settings }
    }

    fn update(&mut self, settings: &DownloadSettings) -> Result<(), InvalidValue> {
        if let Some(url) = settings.url.as_deref().map(str::trim).filter(|url| *url != redact::url(&self.url)) {
            if redact::is_redacted(url) {
                let error = invalid!("the URL {} is redacted: give the complete URL", redact::url(url));
                return Err(error.in_field("url"));
            }
            url.clone_into(&mut self.url);
        }
        update_fields(self, settings)
    }

    fn reset(&mut self, field: &str) {
        reset_field(self, field);
    }
}
