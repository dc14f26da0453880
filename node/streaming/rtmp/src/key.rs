//! The stream key, `MOUNT?user=USER&pass=PASSWORD`.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The path of the server URL. Encoders require one, and it is not part of the mount's path.
const APPLICATION: &str = "live";
/// The port that `rtmp://` implies.
const DEFAULT_PORT: u16 = 1935;
/// Dots are encoded too, because ffmpeg rewrites a key that ends in `.flv` or `.mp4`.
const ENCODED_IN_LOGIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
const ENCODED_IN_PATH: &AsciiSet = &ENCODED_IN_LOGIN.remove(b'.').remove(b'/');

/// The server URL to enter in an encoder.
#[must_use]
pub fn server_url(host: &str, port: u16) -> String {
    match port {
        DEFAULT_PORT => format!("rtmp://{host}/{APPLICATION}"),
        _ => format!("rtmp://{host}:{port}/{APPLICATION}"),
    }
}

/// The mount and the credentials that an encoder sent. It has no `Debug` implementation, so that no password is logged.
pub struct StreamKey {
    /// The mount's path, with its leading slash. It has not been validated.
    pub mount: String,
    /// The mount's user or a DJ, if the key names one.
    pub user: Option<String>,
    /// The password as received.
    password: String,
}

impl StreamKey {
    /// The stream key to enter in an encoder.
    #[must_use]
    pub fn format(mount: &str, user: &str, password: &str) -> String {
        let path = utf8_percent_encode(mount.trim_start_matches('/'), ENCODED_IN_PATH);
        let [user, password] = [user, password].map(|text| utf8_percent_encode(text, ENCODED_IN_LOGIN));
        format!("{path}?user={user}&pass={password}")
    }

    /// The passwords to try: percent-decoded, and then as received, because librtmp decodes a key before it sends it.
    #[must_use]
    pub fn passwords(&self) -> Vec<String> {
        let mut both = vec![decode(&self.password), self.password.clone()];
        both.dedup();
        both
    }

    pub(crate) fn parse(application: &str, name: &str) -> Option<Self> {
        // librtmp turns `a.mp3` into `mp3:a`.
        let (extension, name) = match name.trim().split_once(':') {
            Some((kind @ ("mp3" | "mp4"), rest)) => (format!(".{kind}"), rest),
            _ => (String::new(), name.trim()),
        };
        // Encoders that take a single URL split it into the application and the name at different slashes.
        let url = format!("{}/{}", application.trim_matches('/'), name.trim_start_matches('/'));
        let (path, query) = url.strip_prefix(APPLICATION).filter(|rest| rest.starts_with('/'))?.split_once('?')?;
        // This is not parsed as a form, because a decoded password may contain `&` and `+`.
        let (user, password) = match query.strip_prefix("pass=") {
            Some(rest) => rest.rsplit_once("&user=").map_or((None, rest), |(password, user)| (Some(user), password)),
            None => query.strip_prefix("user=")?.split_once("&pass=").map(|(user, password)| (Some(user), password))?,
        };
        let mount = decode(path.strip_suffix(&extension).unwrap_or(path)) + &extension;
        Some(Self { mount, user: user.map(decode), password: password.to_owned() })
    }
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
