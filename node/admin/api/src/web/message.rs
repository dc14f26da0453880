//! A message's parts as JSON, from which a client builds a link and marks a field.

use autoradio_text::{self as text, Action};
use serde::Serialize;
use utoipa::{
    ToSchema,
    openapi::{Object, ObjectBuilder, Type},
};

/// The next step that a message suggests.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct Advice {
    #[schema(schema_with = action_schema, required)]
    action: &'static str,
    /// The mount that the action concerns.
    mount: Option<String>,
    /// The setting to change, of that mount or else of the cluster.
    setting: Option<String>,
    /// The radioctl command that does it. Words in capitals are placeholders.
    command: String,
}

fn action_schema() -> Object {
    let names = Action::ALL.iter().map(|action| action.name());
    let description = "A stable name for the job. Later releases may add names.";
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(names)).description(Some(description)).build()
}

impl From<text::Advice> for Advice {
    fn from(advice: text::Advice) -> Self {
        let (setting, command) = (advice.setting().map(Into::into), advice.command());
        Self { action: advice.action.name(), mount: advice.mount, setting, command }
    }
}

/// A problem, a warning or a fix, in its parts.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct Message {
    /// The text without the advice.
    reason: String,
    advice: Option<Advice>,
}

impl Message {
    pub(crate) fn of(text: &str) -> Self {
        let text::Message { reason, advice, .. } = text::Message::parse(text);
        Self { reason, advice: advice.map(Into::into) }
    }

    pub(crate) fn list(texts: &[String]) -> Vec<Self> {
        texts.iter().map(|text| Self::of(text)).collect()
    }
}
