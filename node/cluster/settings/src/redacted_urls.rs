//! Restores the secrets in a mount's relay and auth URLs when a client sends back the redacted URLs from a reply.

use autoradio_machine::{Mount, Relay};
use autoradio_proto::admin::MountSettings;
use autoradio_text::{InvalidValue, invalid, redact};

/// Replaces each redacted URL in `settings` with the URL of `stored` that it stands for.
///
/// # Errors
/// A redacted URL matches no stored URL, or several.
pub fn restore(stored: &Mount, settings: &mut MountSettings) -> Result<(), InvalidValue> {
    restore_auth_url(stored.auth_url.as_deref(), &mut settings.auth_url)?;
    restore_auth_url(stored.auth_remove_url.as_deref(), &mut settings.auth_remove_url)?;
    settings.relay.as_mut().map_or(Ok(()), |relay| restore_relay_urls(stored.relay.as_ref(), &mut relay.urls))
}

fn restore_auth_url(stored: Option<&str>, given: &mut Option<String>) -> Result<(), InvalidValue> {
    let Some(given) = given else { return Ok(()) };
    match stored {
        Some(stored) if *given == redact::url(stored) || given == stored => stored.clone_into(given),
        _ if redact::is_redacted(given) => {
            let given = redact::url(given);
            return Err(invalid!(
                "the auth URL {given} is redacted and is not this mount's URL: give the complete URL"
            ));
        }
        _ => {}
    }
    Ok(())
}

/// Like [`restore`], for the URLs of one relay.
pub fn restore_relay_urls(stored: Option<&Relay>, urls: &mut Vec<String>) -> Result<(), InvalidValue> {
    let stored = stored.map_or(&[][..], |relay| &relay.urls);
    // Match an unchanged list by position. This works even if its URLs differ only in their secrets.
    if urls.len() == stored.len() && urls.iter().zip(stored).all(|(given, url)| *given == redact::url(url)) {
        *urls = stored.to_vec();
        return Ok(());
    }
    for given in urls.iter_mut().filter(|given| redact::is_redacted(given) && !stored.contains(given)) {
        let matches: Vec<&String> = stored.iter().filter(|url| redact::url(url) == *given).collect();
        let [url] = matches[..] else {
            return Err(invalid!(
                "the relay URL {} is redacted and does not match exactly one of the stored URLs: give the complete URL",
                redact::url(given)
            ));
        };
        given.clone_from(url);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::RelaySettings;

    use super::*;

    fn restored(stored: &[&str], given: &[&str]) -> Result<Vec<String>, InvalidValue> {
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
    fn auth_urls_are_shown_redacted_and_restored() {
        let url = |path: &str| Some(format!("http://u:secret@a.test/{path}?key=secret"));
        let mount = Mount { auth_url: url("add"), auth_remove_url: url("remove"), ..Mount::default() };
        let mut shown = crate::Resource::read(&mount);
        assert!(!format!("{shown:?}").contains("secret"), "{shown:?}");
        assert!(
            restore(&Mount::default(), &mut shown.clone()).unwrap_err().to_string().contains("give the complete URL")
        );
        restore(&mount, &mut shown).unwrap();
        assert_eq!((shown.auth_url, shown.auth_remove_url), (mount.auth_url, mount.auth_remove_url));
    }

    #[test]
    fn an_unknown_or_ambiguous_redacted_url_is_refused() {
        let stored = ["http://u:p@a.test/", "http://b.test/?t=1", "http://b.test/?t=2"];
        for given in ["http://…@other.test/", "http://…@a.test/?t=1", "http://b.test/?…"] {
            assert!(restored(&stored, &[given]).unwrap_err().to_string().contains("give the complete URL"), "{given}");
        }
    }
}
