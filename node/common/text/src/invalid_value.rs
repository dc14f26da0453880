//! The error of a parser or a check whose callers need only the reason.

use std::fmt::{self, Display};

use crate::{Advice, Message};

/// Why a value from a user, a peer or the store was rejected. The text names the violated rule and the valid values.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]

pub struct InvalidValue {
    text: String,
    field: Option<&'static str>,
    advice: Option<Box<Advice>>,
}

impl Display for InvalidValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        self.advice.as_ref().map_or(Ok(()), |advice| advice.fmt(f))
    }
}

/// Creates an [`InvalidValue`] from the arguments of [`format!`].
#[macro_export]
macro_rules! invalid {
    ($($reason:tt)+) => { $crate::InvalidValue::from(format!($($reason)+)) };
}

impl InvalidValue {
    /// Names the field that has the value, as JSON names it. A form then marks that field.
    #[must_use]
    pub fn in_field(self, field: &'static str) -> Self {
        Self { field: Some(field), ..self }
    }

    /// Adds the next step.
    #[must_use]
    pub fn with_advice(self, advice: impl Into<Advice>) -> Self {
        Self { advice: Some(Box::new(advice.into())), ..self }
    }

    /// Begins the text with the thing that the value belongs to.
    #[must_use]
    pub fn within(self, owner: impl Display) -> Self {
        Self { text: format!("{owner}: {}", self.text), ..self }
    }

    /// The field that has the value, if it is known.
    #[must_use]
    pub fn field(&self) -> Option<&'static str> {
        self.field
    }
}

impl From<String> for InvalidValue {
    fn from(text: String) -> Self {
        Self { text, field: None, advice: None }
    }
}

impl From<&str> for InvalidValue {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

/// The result of `apply` carries the reason as text.
impl From<InvalidValue> for String {
    fn from(error: InvalidValue) -> Self {
        error.to_string()
    }
}

impl From<InvalidValue> for Message {
    fn from(InvalidValue { text, field, advice }: InvalidValue) -> Self {
        Self { reason: text, field: field.map(Into::into), advice: advice.map(|advice| *advice) }
    }
}
