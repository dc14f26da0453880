//! Conversion between a stored field and its counterpart in the API.

use std::{fmt::Display, str::FromStr};

use autoradio_machine::{
    Condition, Fallback, MountName, Slot,
    library::{PlaylistName, TimeOfDay, WeightedPlaylist, Years},
};
use autoradio_text::{InvalidValue, invalid};
use jiff::civil::Date;
use serde::de::{DeserializeOwned, IntoDeserializer, value::Error};

use crate::value::reason;

/// How a resource treats switches and texts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    /// A reply has every switch. A text is trimmed, and an empty one resets its setting.
    Tidy,
    /// A reply omits a switch that is off, and a text is stored as it is. Mounts have always behaved like this.
    Verbatim,
}

/// A stored field whose counterpart in the API has the type `Wire`.
pub(crate) trait Stored<Wire> {
    /// The value for a reply, with secrets redacted.
    fn to_wire(&self, style: Style) -> Wire;

    /// Takes the value from a request. If the request has none, the field stays unchanged.
    fn update(&mut self, wire: &Wire, style: Style) -> Result<(), InvalidValue>;
}

/// A value that is stored as the API has it.
pub(crate) trait Plain: Copy {}
impl Plain for bool {}
impl Plain for u32 {}
impl Plain for i32 {}
impl Plain for u64 {}

impl<T: Plain> Stored<Option<T>> for Option<T> {
    fn to_wire(&self, _: Style) -> Self {
        *self
    }

    fn update(&mut self, wire: &Self, _: Style) -> Result<(), InvalidValue> {
        *self = wire.or(*self);
        Ok(())
    }
}

macro_rules! number {
    ($($type:ty),*) => {$(
        impl Stored<Option<$type>> for $type {
            fn to_wire(&self, _: Style) -> Option<Self> {
                Some(*self)
            }

            fn update(&mut self, wire: &Option<Self>, _: Style) -> Result<(), InvalidValue> {
                *self = wire.unwrap_or(*self);
                Ok(())
            }
        }
    )*};
}
number!(u32, i32);

impl Stored<Option<bool>> for bool {
    fn to_wire(&self, style: Style) -> Option<bool> {
        (*self || style == Style::Tidy).then_some(*self)
    }

    fn update(&mut self, wire: &Option<bool>, _: Style) -> Result<(), InvalidValue> {
        *self = wire.unwrap_or(*self);
        Ok(())
    }
}

impl Stored<Option<String>> for Option<String> {
    fn to_wire(&self, _: Style) -> Self {
        self.clone()
    }

    fn update(&mut self, wire: &Self, style: Style) -> Result<(), InvalidValue> {
        match (wire, style) {
            (None, _) => {}
            (Some(_), Style::Verbatim) => self.clone_from(wire),
            (Some(text), Style::Tidy) => *self = Some(text.trim().to_owned()).filter(|text| !text.is_empty()),
        }
        Ok(())
    }
}

impl Stored<Option<String>> for String {
    fn to_wire(&self, _: Style) -> Option<Self> {
        Some(self.clone())
    }

    fn update(&mut self, wire: &Option<Self>, _: Style) -> Result<(), InvalidValue> {
        if let Some(text) = wire {
            text.trim().clone_into(self);
        }
        Ok(())
    }
}

/// Stores an optional value that the API has as text. An empty text resets it.
macro_rules! parsed {
    ($($type:ty: $parse:expr),*) => {$(
        impl Stored<Option<String>> for Option<$type> {
            fn to_wire(&self, _: Style) -> Option<String> {
                self.map(|value| value.to_string())
            }

            fn update(&mut self, wire: &Option<String>, _: Style) -> Result<(), InvalidValue> {
                if let Some(text) = wire.as_deref().map(str::trim) {
                    *self = (!text.is_empty()).then(|| $parse(text)).transpose()?;
                }
                Ok(())
            }
        }
    )*};
}
parsed!(Years: Years::from_str, Date: parse_date);

fn parse_date(text: &str) -> Result<Date, InvalidValue> {
    text.parse().map_err(|_| invalid!("{text:?} is not a date; give one such as 2027-03-31"))
}

/// An item of a stored list, which the API has as text.
pub(crate) trait Item: Sized {
    fn text(&self) -> String;

    fn parse_all(texts: &[String], style: Style) -> Result<Vec<Self>, InvalidValue>;
}

fn parse_each<T: FromStr<Err: Display>>(texts: &[String]) -> Result<Vec<T>, InvalidValue> {
    texts.iter().map(|text| text.parse().map_err(reason)).collect()
}

macro_rules! item {
    ($($type:ty),*) => {$(
        impl Item for $type {
            fn text(&self) -> String {
                self.to_string()
            }

            fn parse_all(texts: &[String], _: Style) -> Result<Vec<Self>, InvalidValue> {
                parse_each(texts)
            }
        }
    )*};
}
item!(Fallback, MountName, WeightedPlaylist);

impl Item for PlaylistName {
    fn text(&self) -> String {
        self.to_string()
    }

    fn parse_all(texts: &[String], _: Style) -> Result<Vec<Self>, InvalidValue> {
        texts.iter().map(|text| text.trim().parse()).collect()
    }
}

/// The times are stored in order, each once.
impl Item for TimeOfDay {
    fn text(&self) -> String {
        self.to_string()
    }

    fn parse_all(texts: &[String], _: Style) -> Result<Vec<Self>, InvalidValue> {
        Self::parse_all(texts)
    }
}

impl Item for String {
    fn text(&self) -> String {
        self.clone()
    }

    fn parse_all(texts: &[String], style: Style) -> Result<Vec<Self>, InvalidValue> {
        let mut items = Vec::new();
        for text in texts {
            if style == Style::Verbatim || !items.contains(text) {
                items.push(text.clone());
            }
        }
        Ok(items)
    }
}

/// One text may name several slots, as in `Mon-Fri 7-9am`.
impl Item for Slot {
    fn text(&self) -> String {
        self.to_string()
    }

    fn parse_all(texts: &[String], _: Style) -> Result<Vec<Self>, InvalidValue> {
        Self::parse_all(texts).map_err(reason)
    }
}

impl Item for Condition {
    fn text(&self) -> String {
        self.name().to_owned()
    }

    fn parse_all(texts: &[String], _: Style) -> Result<Vec<Self>, InvalidValue> {
        texts.iter().map(|name| parse_choice(name)).collect()
    }
}

impl<T: Item> Stored<Vec<String>> for Vec<T> {
    fn to_wire(&self, _: Style) -> Vec<String> {
        self.iter().map(Item::text).collect()
    }

    fn update(&mut self, wire: &Vec<String>, style: Style) -> Result<(), InvalidValue> {
        if !wire.is_empty() {
            *self = T::parse_all(wire, style)?;
        }
        Ok(())
    }
}

/// Parses an enum variant from its stored name.
pub(crate) fn parse_choice<T: DeserializeOwned>(name: &str) -> Result<T, InvalidValue> {
    T::deserialize(name.into_deserializer()).map_err(|error: Error| reason(error))
}
