//! Text output of `user` and `audit`.

use autoradio_proto::admin::{AuditEntry, GrantInfo, InvitationInfo, UserInfo};
use autoradio_text::sanitize;

use crate::base::output::{
    OutputStyle,
    table::{Column, pairs, table},
    units::time,
};

/// Lists a user's roles, with the path prefixes of an operator.
fn roles(user: &UserInfo) -> String {
    let operator = |role: &String| match (role.as_str(), user.prefixes.is_empty()) {
        ("operator", false) => format!("operator of {}", user.prefixes.join(" ")),
        (role, _) => role.to_owned(),
    };
    user.roles.iter().map(operator).collect::<Vec<_>>().join(", ")
}

/// The result of `user add`, including the password.
pub(crate) fn added(user: &UserInfo, password: &str) -> String {
    if password.is_empty() {
        return sanitize::line(&format!("Added the user {} as {}.", user.name, roles(user))) + "\n";
    }
    let rows = [("user", user.name.clone()), ("password", password.to_owned()), ("role", roles(user))];
    format!(
        "Added the user {}. The password is shown only once; only its hash is stored.\n{}",
        sanitize::line(&user.name),
        pairs(&rows)
    )
}

/// The result of `user edit`.
pub(crate) fn edited_user(user: &UserInfo) -> String {
    sanitize::line(&format!("The role of {} is now: {}", user.name, roles(user))) + "\n"
}

/// The result of `user reset-password`.
pub(crate) fn password_reset(user: &UserInfo, password: &str) -> String {
    if password.is_empty() {
        return format!("{} has a new password; the old one no longer works.\n", sanitize::line(&user.name));
    }
    let rows = [("user", user.name.clone()), ("password", password.to_owned())];
    format!(
        "The old password no longer works. The new one is shown only once; only its hash is stored.\n{}",
        pairs(&rows)
    )
}

/// The result of `user delete`, with a command that ends each grant that remains.
pub(crate) fn deleted_user(name: &str, grants: &[GrantInfo]) -> String {
    let mut out = format!("Deleted the user {} and ended all their sessions.\n", sanitize::line(name));
    let (ended, lasting): (Vec<_>, Vec<_>) = grants.iter().partition(|grant| grant.ended);
    for token in ended {
        out += &format!("Revoked the {}.\n", sanitize::line(&describe_grant(token).0));
    }
    if !lasting.is_empty() {
        out += "These still work, and the user may know their secrets:\n";
    }
    for (what, command) in lasting.into_iter().map(describe_grant) {
        out += &format!("- {}\n    radioctl {}\n", sanitize::line(&what), sanitize::line(&command));
    }
    out
}

/// What a grant is, and the command that ends or renews it.
fn describe_grant(grant: &GrantInfo) -> (String, String) {
    let GrantInfo { kind, name, label, mount, .. } = grant;
    let (quoted_name, quoted_mount) = (autoradio_text::shell::quote(name), autoradio_text::shell::quote(mount));
    match kind.as_str() {
        "api-token" if label.is_empty() => (format!("API token {name}"), format!("api-token revoke {name}")),
        "api-token" => (format!("API token {name} ({label})"), format!("api-token revoke {name}")),
        "links" => (format!("signed links to {mount}"), "link-secret replace".into()),
        "user" => (format!("user {name}"), format!("user reset-password {quoted_name}")),
        "source-password" => (format!("source password of {mount}"), format!("reset-password {quoted_mount}")),
        "dj" => (format!("DJ {name} of {mount}"), format!("dj reset-password {quoted_mount} {quoted_name}")),
        "listeners" => (format!("listener accounts of {mount}"), format!("listener list {quoted_mount}")),
        _ => (format!("{kind} {name} {mount}"), "audit".into()),
    }
}

/// The notes that accompany the link of `user invite`.
pub(crate) fn invitation_notes(invitation: &InvitationInfo, advice: &str, style: OutputStyle) -> String {
    let InvitationInfo { name, expires_ms, .. } = invitation;
    let usage =
        format!("Send this link to {name}, who chooses a password there. It works once, until {}.", time(*expires_ms));
    advice.lines().chain([usage.as_str()]).map(|line| style.wrap(&sanitize::line(line), 0) + "\n").collect()
}

pub(crate) fn users(users: &[UserInfo], style: OutputStyle) -> String {
    let row = |user: &UserInfo| {
        let login = if user.password { "password" } else { "certificate" };
        vec![user.name.clone(), roles(user), login.to_owned()]
    };
    let columns = [("USER", Column::Text), ("ROLE", Column::Truncated), ("LOGIN", Column::Text)];
    if users.is_empty() {
        "No users. To add one: radioctl user add NAME --role owner|operator|viewer\n".to_owned()
    } else {
        table(style, &columns, users.iter().map(row).collect())
    }
}

/// The audit log, with the old and new value below each entry. Times are in UTC.
pub(crate) fn audit(entries: &[AuditEntry]) -> String {
    if entries.is_empty() {
        return "The audit log is empty.\n".into();
    }
    let one = |entry: &AuditEntry| {
        let time = time(entry.at_ms);
        let (who, from) = (sanitize::line(&entry.who), sanitize::line(&entry.from));
        let mut text =
            format!("{time}  {who} ({from}): {} {}", sanitize::line(&entry.action), sanitize::line(&entry.target));
        text.truncate(text.trim_end().len());
        text.push('\n');
        for (sign, value) in [('-', &entry.old), ('+', &entry.new)] {
            if !value.is_empty() {
                text.push_str(&format!("    {sign} {}\n", sanitize::line(value)));
            }
        }
        text
    };
    entries.iter().map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn audit_log_shows_old_and_new_values() {
        let entry = AuditEntry {
            seq: 2,
            at_ms: 1_795_892_430_000,
            who: "anna".into(),
            from: "10.0.0.9:4711".into(),
            action: "mount changed".into(),
            target: "/live".into(),
            old: r#"{"title":null}"#.into(),
            new: r#"{"title":"One"}"#.into(),
        };
        let enabled = AuditEntry { action: "auth enabled".into(), who: "r\u{1b}t".into(), ..AuditEntry::default() };
        insta::assert_snapshot!(audit(&[entry, enabled]), @r#"
        2026-11-28T19:00:30Z  anna (10.0.0.9:4711): mount changed /live
            - {"title":null}
            + {"title":"One"}
        1970-01-01T00:00:00Z  r�t (): auth enabled
        "#);
        assert_eq!(audit(&[]), "The audit log is empty.\n");
    }

    #[test]
    fn users_are_shown_with_their_roles() {
        let operator = UserInfo {
            name: "dj".into(),
            roles: vec!["operator".into(), "etcds".into()],
            prefixes: vec!["/dj/".into()],
            password: true,
        };
        let root = UserInfo { name: "root".into(), roles: vec!["owner".into()], ..UserInfo::default() };
        insta::assert_snapshot!(users(&[operator.clone(), root], OutputStyle::default()), @r"
        USER  ROLE                     LOGIN
        dj    operator of /dj/, etcds  password
        root  owner                    certificate
        ");
        assert!(users(&[], OutputStyle::default()).contains("user add"));
        assert!(added(&operator, "secret").contains("secret"));
    }
}
