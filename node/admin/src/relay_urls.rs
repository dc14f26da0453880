//! Keeps a relay's secrets when a client sends back the redacted URLs that it was shown.

use autoradio_machine::Mount;
use autoradio_proto::admin::MountSettings;
use autoradio_text::redact;

/// Replaces each redacted relay URL in `settings` with the URL of `stored` that it stands for.
///
/// # Errors
/// A redacted URL matches no stored URL, or several.
pub(super) fn restore(stored: &Mount, settings: &mut MountSettings) -> Result<(), String> {
    let Some(relay) = &mut settings.relay else { return Ok(()) };
    let stored = stored.relay.as_ref().map_or(&[][..], |relay| &relay.urls);
    // Match an unchanged list by position. This works even if its URLs differ only in their secrets.
    if relay.urls.len() == stored.len() && relay.urls.iter().zip(stored).all(|(given, url)| *given == redact::url(url))
    {
        relay.urls = stored.to_vec();
        return Ok(());
    }
    for given in relay.urls.iter_mut().filter(|given| redact::is_redacted(given) && !stored.contains(given)) {
        let matches: Vec<&String> = stored.iter().filter(|url| redact::url(url) == *given).collect();
        let [url] = matches[..] else {
            return Err(format!(
                "the relay URL {} is redacted and does not identify one of this mount's URLs: give the complete URL",
                redact::url(given)
            ));
        };
        given.clone_from(url);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Relay;
    use autoradio_proto::admin::RelaySettings;

    use super::*;

    fn restored(stored: &[&str], given: &[&str]) -> Result<Vec<String>, String> {
        let urls = |urls: &[&str]| urls.iter().map(ToString::to_string).collect();
        let mount = Mount { relay: Some(Relay { urls: urls(stored), ..Relay::default() }), ..Mount::default() };
        let relay = Some(RelaySettings { urls: urls(given), ..RelaySettings::default() });
        let mut settings = MountSettings { relay, ..MountSettings::default() };
        restore(&mount, &mut settings).map(|()| settings.relay.unwrap().urls)
    }

    #[test]
    fn a_redacted_url_stands_for_the_stored_one() {
        let stored = ["http://u:p@a.test/", "http://b.test/?t=1", "http://b.test/?t=2"];
        assert_eq!(restored(&stored, &["http://…@a.test/", "http://b.test/?…", "http://b.test/?…"]).unwrap(), stored);
        let new = "http://c.test/?t=3";
        assert_eq!(restored(&stored, &[new, "http://…@a.test/"]).unwrap(), [new, stored[0]]);
    }

    #[test]
    fn an_unknown_or_ambiguous_redacted_url_is_refused() {
        let stored = ["http://u:p@a.test/", "http://b.test/?t=1", "http://b.test/?t=2"];
        for given in ["http://…@other.test/", "http://…@a.test/?t=1", "http://b.test/?…"] {
            assert!(restored(&stored, &[given]).unwrap_err().contains("give the complete URL"), "{given}");
        }
    }
}
