//! The URLs under which a store may offer a bucket. No IO.

use autoradio_placement::settings::ArchiveSettings;
use url::{Host, Url};

/// The bucket's possible URLs, most likely first. The first one has the bucket in its path, which most stores accept.
/// The second one is the endpoint itself if that contains the bucket, and otherwise has the bucket in its host name.
pub(crate) fn bucket_urls(settings: &ArchiveSettings, bucket: &str) -> Vec<String> {
    let endpoint = match settings.endpoint.trim_end_matches('/') {
        "" => format!("https://s3.{}.amazonaws.com", settings.region),
        endpoint => endpoint.to_owned(),
    };
    let other = Url::parse(&endpoint).ok().and_then(|mut url| {
        let domain = if let Some(Host::Domain(domain)) = url.host() { domain.to_owned() } else { String::new() };
        if url.path().ends_with(&format!("/{bucket}")) || domain.starts_with(&format!("{bucket}.")) {
            return Some(endpoint.clone());
        }
        url.set_host(Some(&format!("{bucket}.{domain}"))).ok().filter(|()| !domain.is_empty())?;
        Some(url.as_str().trim_end_matches('/').to_owned())
    });
    [format!("{endpoint}/{bucket}")].into_iter().chain(other).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bucket_goes_into_the_path_first_and_into_the_host_name_at_most_once() {
        for (endpoint, expected) in [
            ("", "https://s3.eu-1.amazonaws.com/radio https://radio.s3.eu-1.amazonaws.com"),
            ("http://s3.test:9000", "http://s3.test:9000/radio http://radio.s3.test:9000"),
            ("https://radio.s3.test", "https://radio.s3.test/radio https://radio.s3.test"),
            ("https://r2.test/radio", "https://r2.test/radio/radio https://r2.test/radio"),
            ("http://192.0.2.1:9000/radio", "http://192.0.2.1:9000/radio/radio http://192.0.2.1:9000/radio"),
            ("http://192.0.2.1:9000", "http://192.0.2.1:9000/radio"),
            ("http://[::1]", "http://[::1]/radio"),
        ] {
            let settings = ArchiveSettings {
                url: "s3://radio".into(),
                endpoint: endpoint.into(),
                region: "eu-1".into(),
                credentials: None,
            };
            assert_eq!(bucket_urls(&settings, "radio").join(" "), expected);
        }
    }
}
