//! Cookies that last for a few requests, such as one chain of redirects.

use std::{
    convert::Infallible,
    sync::{Arc, Mutex, PoisonError},
};

use cookie_store::CookieStore;
use url::Url;

/// The maximum number of cookies. RFC 6265 §6.1 asks for 50 per domain.
const COOKIES_MAX: usize = 50;
/// The maximum size of a `Set-Cookie` value, from the same section.
const COOKIE_BYTES_MAX: usize = 4096;

/// A cookie jar. Clones share the cookies.
#[derive(Clone, Default)]
pub struct CookieJar(Arc<Mutex<CookieStore>>);

impl CookieJar {
    /// Stores the cookies that a response from `url` sets. Invalid and oversized cookies are ignored, as in a browser.
    pub fn store<'a>(&self, url: &Url, set_cookie_values: impl IntoIterator<Item = &'a str>) {
        for cookie in set_cookie_values.into_iter().filter(|value| value.len() <= COOKIE_BYTES_MAX) {
            insert(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner), cookie, url);
        }
    }

    /// The value of the `Cookie` header for a request to `url`.
    #[must_use]
    pub fn header_for(&self, url: &Url) -> Option<String> {
        let pairs: Vec<String> = (self.0.lock().unwrap_or_else(PoisonError::into_inner).get_request_values(url))
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        (!pairs.is_empty()).then(|| pairs.join("; "))
    }
}

fn insert(store: &mut CookieStore, cookie: &str, url: &Url) {
    if let Err(error) = store.parse(cookie, url) {
        tracing::debug!(%error, "ignoring an invalid cookie");
    }
    if store.iter_any().count() > COOKIES_MAX {
        let kept = store.iter_unexpired().take(COOKIES_MAX).cloned().map(Ok::<_, Infallible>);
        let Ok(smaller) = CookieStore::from_cookies(kept, false);
        *store = smaller;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn store(jar: &CookieJar, cookies: impl IntoIterator<Item = String>) {
        let cookies = Vec::from_iter(cookies);
        jar.store(&"http://www.a.example/x/list".parse().unwrap(), cookies.iter().map(String::as_str));
    }

    #[test]
    fn cookies_are_scoped_by_domain_path_and_scheme() {
        let jar = CookieJar::default();
        store(&jar, ["host=1", "wide=2; Domain=a.example; Path=/y", "foreign=3; Domain=b.example"].map(String::from));
        let sent = |url: &str| jar.header_for(&url.parse().unwrap());
        assert_eq!(sent("http://www.a.example/x/1.ts").as_deref(), Some("host=1"));
        assert_eq!(sent("https://cdn.a.example/y/1.ts").as_deref(), Some("wide=2"));
        assert_eq!(sent("http://b.example/x/1.ts"), None);
        store(&jar, ["host=; Max-Age=0".to_owned(), "tls=4; Secure".to_owned()]);
        assert_eq!(sent("http://www.a.example/x/1.ts"), None);
    }

    #[test]
    fn number_and_size_of_cookies_are_bounded() {
        let jar = CookieJar::default();
        store(&jar, [format!("big={}", "x".repeat(COOKIE_BYTES_MAX))]);
        let url = "http://www.a.example/x/".parse().unwrap();
        assert_eq!(jar.header_for(&url), None);
        store(&jar, (0..200).map(|number| format!("c{number}=1")));
        assert_eq!(jar.header_for(&url).unwrap().split("; ").count(), COOKIES_MAX);
    }
}
