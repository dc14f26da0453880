//! The types that describe a setting.

use std::{ops::RangeInclusive, time::Duration};

use autoradio_text::{
    InvalidValue,
    duration::{self, DurationError, MILLISECOND, SECOND},
    quantity::Ambiguous,
};
use serde_json::Value;

/// Turns a typed text into a setting's value in JSON.
pub(crate) type Parser = fn(&str) -> Result<Value, InvalidValue>;

/// The type of a setting's value. It determines how the value is entered and displayed.
///
/// [`change`](crate::change) enforces these limits. The state machine checks them again for etcd clients.
#[derive(Debug)]
pub enum Kind {
    /// A duration such as `30s`, stored in milliseconds.
    Duration(RangeInclusive<u32>),
    /// A duration that can be too long for [`Kind::Duration`], stored in seconds.
    LongDuration(RangeInclusive<u32>),
    /// A quantity, displayed with its digits in groups of three.
    Count(RangeInclusive<u32>),
    /// A non-negative number that is not a quantity, such as an id. Its digits are not grouped.
    Number(RangeInclusive<u32>),
    /// A number that may be negative.
    Integer(RangeInclusive<i32>),
    /// A moment, stored in milliseconds since 1970.
    Time,
    /// A boolean that is false by default: `--NAME` or `--NAME=false`.
    Switch,
    /// A boolean that can also be left unset: `--NAME true` or `--NAME false`.
    OptionalBool,
    /// A boolean member of a group: `--NAME`, without a value.
    Flag,
    /// A string. The field is its placeholder in the help, such as `URL`.
    Text(&'static str),
    /// A string that may have several lines.
    Paragraph,
    /// One of a fixed set of words.
    Choice(&'static [&'static str]),
    /// A list of strings: the placeholder of an item, and the maximum number of items.
    List(&'static str, usize),
    /// Like [`Kind::List`], for items that may contain commas. The option is repeated for each item.
    Items(&'static str, usize),
    /// Any number of words from a fixed set.
    Choices(&'static [&'static str]),
    /// Settings that are set and cleared together. Each member is an option of `create-mount`, and can be given only
    /// together with the first member.
    Group(&'static [Setting]),
    /// A group of settings that has its own radioctl commands and its own table in a mounts file. It cannot be reset
    /// with `--clear`.
    Section(&'static [Setting]),
}

impl Kind {
    /// The valid stored values of a duration, and their unit. Other kinds have none.
    #[must_use]
    pub fn duration_range(&self) -> Option<(&RangeInclusive<u32>, Duration)> {
        match self {
            Self::Duration(range) => Some((range, MILLISECOND)),
            Self::LongDuration(range) => Some((range, SECOND)),
            _ => None,
        }
    }

    /// Parses a duration as people type it, and returns the value to store.
    ///
    /// # Errors
    /// The text is no duration, or it is a number that would be valid both as seconds and as days. Reading 90 days of
    /// recordings as 90 seconds would delete them.
    pub fn parse_duration(&self, text: &str) -> Result<u32, DurationError> {
        let (valid, unit) = self.duration_range().ok_or(DurationError::Invalid)?;
        // If a month is out of range, `M` can only mean minutes.
        let typed = if unit * *valid.end() < 30 * duration::DAY { text.to_lowercase() } else { text.to_owned() };
        let count = duration::count(duration::parse(&typed)?, unit)?;
        let is_valid_in_days = duration::parse_count(&format!("{text}d"), unit).is_ok_and(|it| valid.contains(&it));
        if matches!(self, Self::LongDuration(_)) && valid.contains(&count) && is_valid_in_days {
            return Err(Ambiguous(format!("{}s", text.trim()), format!("{}d", text.trim())).into());
        }
        Ok(count)
    }
}

/// One setting of a resource, or one member of a group.
#[derive(Debug)]
pub struct Setting {
    /// The setting's name, as used for the command-line option, the key in a file and the argument of `--clear`.
    pub name: &'static str,
    /// The name of the field in the .proto file, in the stored resource and in JSON.
    pub field: &'static str,
    /// The name in the console, in plain words.
    pub label: &'static str,
    /// The type of the value.
    pub kind: Kind,
    /// What the setting does, without a final full stop.
    pub help: &'static str,
    /// What applies while the setting is not set. `None` means off or empty.
    pub default: Option<&'static str>,
    /// A description of any limits beyond those in `kind`.
    pub limits: Option<&'static str>,
    /// What `show-mount` prints while the setting is not set. `None` omits the row.
    pub shown_when_unset: Option<&'static str>,
    /// The template with which `show-mount` prints the value. `{}` is replaced by the value.
    pub template: &'static str,
    /// Whether this member of a section must be given.
    pub is_required: bool,
    /// Whether the setting always has a value. It cannot be cleared, and a file that omits it keeps the value.
    pub is_permanent: bool,
    /// Whether resetting it would admit more people or stop a recording. A file that omits it keeps the value.
    pub is_restriction: bool,
    /// Whether the command that creates the resource takes it as an argument, instead of an option.
    pub is_argument: bool,
    /// The settings that cannot be given together with this one.
    pub excludes: &'static [&'static str],
    /// The unit in which people think of a duration, if that is not seconds.
    pub(crate) usual_unit: Option<Duration>,
    /// Replaces the kind's way to parse what people type.
    pub(crate) parser: Option<Parser>,
}

impl Setting {
    pub(crate) const fn new(name: &'static str, label: &'static str, kind: Kind, help: &'static str) -> Self {
        Self {
            name,
            field: name,
            label,
            kind,
            help,
            default: None,
            limits: None,
            shown_when_unset: None,
            template: "{}",
            is_required: false,
            is_permanent: false,
            is_restriction: false,
            is_argument: false,
            excludes: &[],
            usual_unit: None,
            parser: None,
        }
    }

    pub(crate) const fn field(self, field: &'static str) -> Self {
        Self { field, ..self }
    }

    pub(crate) const fn default(self, text: &'static str) -> Self {
        Self { default: Some(text), ..self }
    }

    pub(crate) const fn limits(self, text: &'static str) -> Self {
        Self { limits: Some(text), ..self }
    }

    pub(crate) const fn shown_when_unset(self, text: &'static str) -> Self {
        Self { shown_when_unset: Some(text), ..self }
    }

    pub(crate) const fn template(self, template: &'static str) -> Self {
        Self { template, ..self }
    }

    pub(crate) const fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    pub(crate) const fn permanent(self) -> Self {
        Self { is_permanent: true, ..self }
    }

    pub(crate) const fn restriction(self) -> Self {
        Self { is_restriction: true, ..self }
    }

    pub(crate) const fn argument(self) -> Self {
        Self { is_argument: true, ..self.permanent() }
    }

    pub(crate) const fn excludes(self, excludes: &'static [&'static str]) -> Self {
        Self { excludes, ..self }
    }

    pub(crate) const fn usual_unit(self, unit: Duration) -> Self {
        Self { usual_unit: Some(unit), ..self }
    }

    pub(crate) const fn parser(self, parser: Parser) -> Self {
        Self { parser: Some(parser), ..self }
    }

    /// Whether `--clear` accepts the setting.
    #[must_use]
    pub fn is_clearable(&self) -> bool {
        !self.is_permanent && !matches!(self.kind, Kind::Section(_))
    }

    /// The members of a group or section. Other settings have none.
    #[must_use]
    pub fn members(&self) -> &'static [Self] {
        match self.kind {
            Kind::Group(members) | Kind::Section(members) => members,
            _ => &[],
        }
    }

    /// This setting's value in a JSON object of settings, or `None` if it is not set.
    #[must_use]
    pub fn value_in<'a>(&self, object: &'a Value) -> Option<&'a Value> {
        object.get(self.field).filter(|value| !value.is_null() && !value.as_array().is_some_and(Vec::is_empty))
    }
}
