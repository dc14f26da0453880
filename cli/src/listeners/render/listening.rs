//! Text output of the `listener`, `ban` and `link` commands.

use autoradio_proto::admin::{AddBansReply, BanInfo, CreateLinkReply, ListListenersReply};
use autoradio_text::{sanitize, shell};

use crate::base::output::{
    OutputStyle,
    table::{Column, pairs, table},
    units::{plural, time},
};

/// Describes a new listener account. `generated` is the generated password, or `None` if the user chose the password.
pub(crate) fn new_listener(mount: &str, name: &str, generated: Option<&str>) -> String {
    let headline =
        sanitize::line(&format!("{name} can listen to {mount}, which admits only listeners with an account."));
    let Some(password) = generated else { return headline + "\n" };
    let login = pairs(&[("user", name.to_owned()), ("password", password.to_owned())]);
    format!("{headline}\n\n{login}\nThe password is shown only once.\n")
}

/// The table of a mount's accounts.
pub(crate) fn listeners(mount: &str, reply: &ListListenersReply, style: OutputStyle) -> String {
    let mount = shell::quote(mount);
    if reply.listeners.is_empty() {
        let consequence = if reply.required { " but requires a login, so every login fails" } else { "" };
        return format!(
            "This mount has no listener accounts{consequence}. To add one: radioctl listener add {mount} NAME\n"
        );
    }
    let rows = reply.listeners.iter().map(|it| vec![it.name.clone(), it.hash_scheme.clone()]).collect();
    let table = table(style, &[("LISTENER", Column::Text), ("PASSWORD HASH", Column::Text)], rows);
    if reply.required {
        return table;
    }
    format!(
        "{table}\nThis mount does not require an account. To require one: radioctl edit-mount {mount} --require-account\n"
    )
}

/// The result of `listener import`.
pub(crate) fn imported_listeners(mount: &str, added: usize, existing: usize, problems: &[String]) -> String {
    let mut lines = vec![format!("Imported {} to {mount}.", plural(added, "listener account"))];
    if existing > 0 {
        lines.push(format!("Left {} unchanged; --replace overwrites passwords.", plural(existing, "existing account")));
    }
    lines.extend(problems.iter().map(|problem| format!("Not imported: {problem}")));
    lines.iter().map(|line| sanitize::line(line) + "\n").collect()
}

fn target(ban: &BanInfo) -> String {
    if ban.network.is_empty() { format!("user agent \"{}\"", ban.user_agent) } else { ban.network.clone() }
}

/// The result of `ban add`.
pub(crate) fn added_bans(reply: &AddBansReply) -> String {
    let until = reply.added.first().and_then(|ban| ban.until_ms).map(|ms| format!(" until {}", time(ms)));
    let added = match &reply.added[..] {
        [ban] => format!("Banned {}", target(ban)),
        bans => format!("Added {}", plural(bans.len(), "ban")),
    };
    let existing = if reply.existing > 0 { format!("; {} already existed", reply.existing) } else { String::new() };
    sanitize::line(&format!("{added}{}{existing}.", until.unwrap_or_default())) + "\n"
}

/// The result of `ban delete`.
pub(crate) fn deleted_bans(deleted: &[BanInfo], missing: usize) -> String {
    let lifted = match deleted {
        [ban] => format!("the ban of {}", target(ban)),
        bans => plural(bans.len(), "ban"),
    };
    let missing = if missing > 0 { format!("; {missing} did not exist") } else { String::new() };
    sanitize::line(&format!("Lifted {lifted}{missing}.")) + "\n"
}

/// The table of all bans.
pub(crate) fn bans(bans: &[BanInfo], style: OutputStyle) -> String {
    if bans.is_empty() {
        return "There are no bans. To add one: radioctl ban add ADDRESS\n".into();
    }
    let columns =
        [("BANNED", Column::Text), ("SINCE", Column::Text), ("UNTIL", Column::Text), ("REASON", Column::Truncated)];
    let row = |ban: &BanInfo| {
        vec![target(ban), time(ban.added_ms), ban.until_ms.map_or_else(|| "-".into(), time), ban.reason.clone()]
    };
    table(style, &columns, bans.iter().map(row).collect())
}

/// The URLs of a signed link.
pub(crate) fn signed_link(mount: &str, link: &CreateLinkReply) -> String {
    let urls = pairs(&[
        ("stream", link.stream_url.clone()),
        ("HLS", link.hls_url.clone()),
        ("playlist", link.playlist_url.clone()),
        ("player", link.player_url.clone()),
    ]);
    let text = format!("Links to {}, valid until {}:\n\n{urls}", sanitize::line(mount), time(link.expires_ms));
    if link.private {
        return text;
    }
    format!(
        "{text}\nThis mount is not private. To require a link: radioctl edit-mount {} --private\n",
        shell::quote(mount)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bans_show_their_target_end_and_reason() {
        let network = BanInfo { network: "203.0.113.0/24".into(), until_ms: Some(7_200_000), ..BanInfo::default() };
        let agent = BanInfo { user_agent: "ripper".into(), reason: "records us".into(), ..BanInfo::default() };
        insta::assert_snapshot!(bans(&[network.clone(), agent], OutputStyle::default()), @r#"
        BANNED               SINCE                 UNTIL                 REASON
        203.0.113.0/24       1970-01-01T00:00:00Z  1970-01-01T02:00:00Z
        user agent "ripper"  1970-01-01T00:00:00Z  -                     records us
        "#);
        let added = added_bans(&AddBansReply { added: vec![network], existing: 2 });
        assert_eq!(added, "Banned 203.0.113.0/24 until 1970-01-01T02:00:00Z; 2 already existed.\n");
    }

    #[test]
    fn output_says_when_a_mount_is_not_protected() {
        assert!(signed_link("/a", &CreateLinkReply::default()).contains("edit-mount /a --private"));
        assert!(!signed_link("/a", &CreateLinkReply { private: true, ..Default::default() }).contains("--private"));
        let open = ListListenersReply { listeners: vec![Default::default()], required: false };
        assert!(listeners("/a", &open, OutputStyle::default()).contains("--require-account"));
    }
}
