//! The stream key, `MOUNT?user=USER&pass=PASSWORD`.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The path of the server URL. Encoders require one, and it is not part of the mount's path.
const APPLICATION: &str = "live";
/// The port that `rtmp://` implies.
const DEFAULT_PORT: u16 = 1935;
/// Dots are encoded too, because ffmpeg rewrites a key that ends in `.flv` or `.mp4`.
const ENCODED_IN_LOGIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
const ENCODED_IN_PATH: &AsciiSet = &ENCODED_IN_LOGIN.remove(b'.').remove(b'/');

/// The most readings of one password that are tried. Each costs a password hash.
const READINGS_MAX: usize = 4;

/// The server URL for RTMP over TLS. Its port is always stated, because `rtmps://` implies 443.
#[must_use]
pub fn secure_server_url(host: &str, port: u16) -> String {
    format!("rtmps://{host}:{port}/{APPLICATION}")
}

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
    /// The password as received, with anything that follows it.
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

    /// The passwords to try. Each is tried percent-decoded, and then as received, because librtmp decodes a key before it
    /// sends it. A decoded password may look as if parameters were appended to it.
    #[must_use]
    pub fn passwords(&self) -> Vec<String> {
        let ends = parameter_starts(&self.password).take(READINGS_MAX / 2 - 1).chain([self.password.len()]);
        let mut all: Vec<_> =
            ends.map(|end| &self.password[..end]).flat_map(|it| [decode(it), it.to_owned()]).collect();
        all.dedup();
        all
    }

    pub(crate) fn parse(application: &str, name: &str) -> Option<Self> {
        // librtmp turns `a.mp3` into `mp3:a`.
        let (extension, name) = match name.trim().split_once(':') {
            Some((kind @ ("mp3" | "mp4"), rest)) => (format!(".{kind}"), rest),
            _ => (String::new(), name.trim()),
        };
        // Encoders that take a single URL split it into the application and the name at different slashes. If the server
        // field has the whole URL, the name is empty or means nothing.
        let application = application.trim_matches('/');
        let url = match name.split_once("://").filter(|(scheme, _)| scheme.starts_with("rtmp") && scheme.len() <= 5) {
            Some((_, address)) => address.split_once('/')?.1.to_owned(),
            None if application.contains("pass=") && !name.contains("pass=") => application.to_owned(),
            None => format!("{}/{}", application.split('?').next()?, name.trim_start_matches('/')),
        };
        let (path, query) = url.strip_prefix(APPLICATION).filter(|rest| rest.starts_with('/'))?.split_once('?')?;
        // This is not parsed as a form, because a decoded password may contain `&` and `+`.
        let query = format!("&{query}");
        let (before, rest) = query.split_once("&pass=")?;
        let (user, password) = match before.split_once("&user=") {
            Some((_, user)) => (Some(user), rest),
            None => rest.rsplit_once("&user=").map_or((None, rest), |(password, user)| (Some(user), password)),
        };
        let user = user.map(|user| &user[..parameter_starts(user).next().unwrap_or(user.len())]);
        let mount = decode(path.strip_suffix(&extension).unwrap_or(path)) + &extension;
        Some(Self { mount, user: user.map(decode), password: password.to_owned() })
    }
}

/// The places at which something like `&name=` starts. Services append their parameters with `&` or with `?`.
fn parameter_starts(text: &str) -> impl Iterator<Item = usize> {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
    let is_parameter = move |at: &usize| text[at + 1..].split(['=', '&']).next().is_some_and(is_name);
    text.match_indices(['&', '?']).map(|(at, _)| at).filter(is_parameter)
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
