//! Text output of `api-token` and `console`.

use autoradio_proto::admin::{ApiTokenInfo, CreateConsoleLinkReply};
use autoradio_text::sanitize;

use crate::base::output::{
    OutputStyle,
    table::{Column, table},
    units::time,
};

fn role(token: &ApiTokenInfo) -> String {
    if token.prefix.is_empty() { token.role.clone() } else { format!("{} of {}", token.role, token.prefix) }
}

/// The note that accompanies the secret of a new token.
pub(crate) fn new_api_token(token: &ApiTokenInfo) -> String {
    let expiry = if token.expires_ms == 0 { String::new() } else { format!(", until {}", time(token.expires_ms)) };
    format!(
        "Created the API token {} ({}{expiry}). It is shown only once.\n\
         Send it to /api/v1/ in the header Authorization: Bearer TOKEN\n",
        sanitize::line(&token.id),
        sanitize::line(&role(token))
    )
}

/// The table of API tokens.
pub(crate) fn api_tokens(tokens: &[ApiTokenInfo], style: OutputStyle) -> String {
    if tokens.is_empty() {
        return "No API tokens. To create one: radioctl api-token create --role owner|operator|viewer\n".into();
    }
    let columns = [
        ("ID", Column::Text),
        ("NAME", Column::Truncated),
        ("ROLE", Column::Truncated),
        ("CREATED BY", Column::Truncated),
        ("EXPIRES", Column::Text),
    ];
    let row = |token: &ApiTokenInfo| {
        let name = if token.name.is_empty() { "-".to_owned() } else { token.name.clone() };
        let expires = if token.expires_ms == 0 { "never".to_owned() } else { time(token.expires_ms) };
        vec![token.id.clone(), name, role(token), token.created_by.clone(), expires]
    };
    table(style, &columns, tokens.iter().map(row).collect())
}

/// The notes that precede a login link.
pub(crate) fn console_link_notes(link: &CreateConsoleLinkReply, style: OutputStyle) -> String {
    let validity = format!("Open this link to log in as an owner. It works once, until {}.", time(link.expires_ms));
    let lines = link.advice.lines().chain([validity.as_str()]);
    lines.map(|line| style.wrap(&sanitize::line(line), 0) + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_shows_role_and_expiry() {
        let viewer =
            ApiTokenInfo { id: "a1".into(), role: "viewer".into(), created_by: "root".into(), ..Default::default() };
        let operator = ApiTokenInfo {
            name: "scheduler".into(),
            role: "operator".into(),
            prefix: "/dj/".into(),
            expires_ms: 1_795_892_430_000,
            ..viewer.clone()
        };
        insta::assert_snapshot!(api_tokens(&[viewer, operator], OutputStyle::default()), @r"
        ID  NAME       ROLE              CREATED BY  EXPIRES
        a1  -          viewer            root        never
        a1  scheduler  operator of /dj/  root        2026-11-28T19:00:30Z
        ");
        assert!(api_tokens(&[], OutputStyle::default()).contains("api-token create"));
    }
}
