//! The error of a parser or a check whose callers need only the reason.

use std::fmt::Display;

/// Why a value from a user, a peer or the store was rejected. The text names the violated rule and the valid values.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct InvalidValue {
    text: String,
    field: Option<&'static str>,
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
        Self { text, field: None }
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
        error.text
    }
}
