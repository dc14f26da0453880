//! Fetches a certificate's renewal information (ARI, RFC 9773). A CA moves the window into the past to have a revoked
//! certificate replaced.
//!
//! instant-acme's own call is not used, because it needs an account and rejects a response without `Retry-After`.

use instant_acme::{CertificateIdentifier, RenewalInfo};
use serde::Deserialize;

use super::http::Client;
use crate::{error::Error, rules::RenewalWindow};

/// Maximum length of the CA's explanation URL, which is stored and shown. A longer URL is dropped.
const URL_BYTES_MAX: usize = 500;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Directory {
    renewal_info: Option<String>,
}

/// Returns `None` if the CA offers no renewal information.
pub(super) async fn fetch(
    client: &Client,
    directory: &str,
    id: &CertificateIdentifier<'_>,
) -> Result<Option<RenewalWindow>, Error> {
    let Some(base) = client.get_json::<Directory>(directory).await?.renewal_info else { return Ok(None) };
    window(client.get_json(&format!("{}/{id}", base.trim_end_matches('/'))).await?).map(Some)
}

fn window(info: RenewalInfo) -> Result<RenewalWindow, Error> {
    let (start, end) = (info.suggested_window.start, info.suggested_window.end);
    if end <= start {
        return Err(Error::EmptyWindow);
    }
    let (start_s, end_s) = (start.unix_timestamp(), end.unix_timestamp());
    let explanation_url = info.explanation_url.filter(|url| url.len() <= URL_BYTES_MAX).unwrap_or_default();
    Ok(RenewalWindow { start_s, end_s, chosen_s: fastrand::i64(start_s..=end_s), explanation_url })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(start: &str, end: &str) -> Result<RenewalWindow, Error> {
        window(serde_json::from_value(serde_json::json!({"suggestedWindow": {"start": start, "end": end}}))?)
    }

    #[test]
    fn time_is_chosen_within_a_valid_window() {
        let found = parse("1970-01-02T01:00:00.5+01:00", "1970-01-03T00:00:00Z").unwrap();
        assert_eq!((found.start_s, found.end_s), (86_400, 172_800));
        assert!((found.start_s..=found.end_s).contains(&found.chosen_s));
        for end in ["1970-01-02T00:00:00Z", "1970-01-01T00:00:00Z", "tomorrow"] {
            assert!(parse("1970-01-02T00:00:00Z", end).is_err(), "{end}");
        }
    }
}
