//! The error of a parser or a check whose callers need only the reason.

/// Why a value from a user, a peer or the store was rejected. The text names the violated rule and the valid values.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidValue(String);

/// Creates an [`InvalidValue`] from the arguments of [`format!`].
#[macro_export]
macro_rules! invalid {
    ($($reason:tt)+) => { $crate::InvalidValue::from(format!($($reason)+)) };
}

impl From<String> for InvalidValue {
    fn from(reason: String) -> Self {
        Self(reason)
    }
}

impl From<&str> for InvalidValue {
    fn from(reason: &str) -> Self {
        Self(reason.to_owned())
    }
}

/// A gRPC status and the result of `apply` carry the reason as text.
impl From<InvalidValue> for String {
    fn from(error: InvalidValue) -> Self {
        error.0
    }
}
