//! A message for people: why something failed or needs attention, which input it concerns, and what to do.

use std::fmt;

use crate::Advice;

/// A reason, and optionally a field and advice.
///
/// Its text is the reason followed by the advice.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// The message without its advice.
    pub reason: String,
    /// The name in JSON of the input that was rejected.
    pub field: Option<String>,
    /// The next step.
    pub advice: Option<Advice>,
}

/// Creates a [`Message`] from an [`Action`](crate::Action) or [`Advice`], and the arguments of [`format!`].
#[macro_export]
macro_rules! advise {
    ($advice:expr, $($reason:tt)+) => {
        $crate::Message { reason: format!($($reason)+), field: None, advice: Some($advice.into()) }
    };
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)?;
        self.advice.as_ref().map_or(Ok(()), |advice| advice.fmt(f))
    }
}

impl Message {
    /// Recovers the advice from a message's text. Use it only where nothing but the text arrives, as in load reports
    /// and from earlier releases, because a user's words can look like advice.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        // A problem in the status is a sentence, and ends with a full stop after the command.
        match Advice::split_off(text.strip_suffix('.').unwrap_or(text)) {
            Some((reason, advice)) if !ends_within_quotes(reason) => {
                Self { reason: reason.to_owned(), field: None, advice: Some(advice) }
            }
            _ => text.into(),
        }
    }
}

fn ends_within_quotes(text: &str) -> bool {
    text.replace("\\\\", "").replace("\\\"", "").matches('"').count() % 2 == 1
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<String> for Message {
    fn from(reason: String) -> Self {
        Self { reason, ..Self::default() }
    }
}

impl From<Message> for String {
    fn from(message: Message) -> Self {
        message.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Action;

    #[test]
    fn text_carries_the_advice() {
        let mut all: Vec<Advice> = Action::ALL.iter().map(|action| (*action).into()).collect();
        all.push(Action::EditMount.on("/a b.mp3").with("--clear intro"));
        all.push(Action::ListDjs.on("/live.mp3"));
        all.push(Action::ResetBackup.with("/mnt/share"));
        all.push(Action::CreatePlaylist.with("'late night'"));
        for advice in all {
            let message = advise!(advice, "it failed: do this");
            assert_eq!(Message::parse(&message.to_string()), message);
            assert_eq!(Message::parse(&format!("{message}.")), message);
        }
    }

    #[test]
    fn other_mentions_of_radioctl_stay_text() {
        for text in [
            "run radioctl cluster secure",
            "switch to TLS: radioctl cluster secure",
            "no track \"a; see radioctl status\"",
            "the show \"\\\"; see radioctl status x\" has no DJ",
            "list mounts with: radioctl list-mounts",
        ] {
            assert_eq!(Message::parse(text), Message { reason: text.into(), ..Message::default() });
        }
        let typed = "no mount x; see radioctl status";
        assert_eq!(Message::from(crate::invalid!("{typed}")).advice, None);
    }

    #[test]
    fn advice_names_its_setting_and_its_command() {
        let advice = Action::EditMount.on("/a b").with("--clear fallback");
        assert_eq!(advice.setting(), Some("fallback"));
        assert_eq!(advice.command(), "radioctl edit-mount '/a b' --clear fallback");
        assert_eq!(Action::EditMount.with("--public=false").setting(), Some("public"));
        assert_eq!(Action::SetClusterSetting.with("domain NAME").setting(), Some("domain"));
        assert_eq!(Action::CreatePlaylist.with("night").setting(), None);
    }
}
