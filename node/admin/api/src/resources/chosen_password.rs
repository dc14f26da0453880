//! A password that a request gives in place of a generated one.

use serde::Deserialize;
use utoipa::ToSchema;

use crate::web::{Json, Problem};

/// The body of a request for a new password.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ChosenPassword {
    /// Without it, the node generates a password.
    password: Option<String>,
}

impl ChosenPassword {
    /// Empty if the request has none.
    pub(super) fn of(body: Option<Json<Self>>) -> Result<String, Problem> {
        chosen_password(body.and_then(|Json(body)| body.password))
    }
}

/// Rejects an empty password, which a script sends if it has failed to read one.
pub(super) fn chosen_password(password: Option<String>) -> Result<String, Problem> {
    if password.as_deref() == Some("") {
        return Err(Problem::invalid("the password is empty; leave it out to generate one"));
    }
    Ok(password.unwrap_or_default())
}
