//! Mounts: all of them, one, and one's new password.

use std::time::Duration;

use autoradio_proto::admin::{MountInfo, MountSettings, RelaySettings, TranscodeSettings};
use autoradio_text::shell;

use super::{
    Look,
    playing::{self, playing_sentence},
    table::{Column, pairs, table},
    units::{count, kbit},
};
use crate::{duration, json::playlist_urls, on_air::playing_of, sanitize};

/// All mounts, and a sentence for each that is impaired or has a waiting source.
pub(crate) fn list(mounts: &[MountInfo], look: Look) -> String {
    let is_notable = |mount: &&MountInfo| {
        let playing = playing_of(mount);
        playing.impaired || !playing.waiting_sources.is_empty()
    };
    overview(mounts, look) + &playing::warnings(mounts.iter().filter(is_notable).map(playing_sentence), look)
}

/// All mounts, a line each.
pub(super) fn overview<'a>(mounts: impl IntoIterator<Item = &'a MountInfo>, look: Look) -> String {
    let mut mounts = mounts.into_iter().peekable();
    if mounts.peek().is_none() {
        return "No mounts yet. Make one: radioctl create-mount /live.mp3\n".into();
    }
    let columns = [
        ("MOUNT", Column::Cut),
        ("ORIGIN", Column::Text),
        ("PLAYING", Column::Text),
        ("CODEC", Column::Cut),
        ("LISTENERS", Column::Number),
        ("NOW", Column::Cut),
    ];
    let row = |mount: &MountInfo| {
        let playing = playing_of(mount);
        let has_no_title = playing.kind == "nothing" && !playing.reason.is_empty();
        let now = if has_no_title { format!("({})", playing.reason) } else { mount.title.clone() };
        vec![mount.name.clone(), origin(mount), playing::brief(&playing), codec(mount), count(mount.listeners), now]
    };
    table(look, &columns, mounts.map(row).collect())
}

/// One mount, as it is and as it is set.
pub(crate) fn show(mount: &MountInfo) -> String {
    let mut out = format!("{}\n", sanitize::line(&mount.name));
    let playing = playing_of(mount);
    let mut rows = vec![("on air", on_air(mount)), ("playing", playing::full(&playing))];
    if !playing.waiting_sources.is_empty() {
        rows.push(("waiting", format!("a source at {}", playing.waiting_sources.join(", "))));
    }
    rows.extend(said("now", &mount.title));
    if !mount.origin.is_empty() {
        rows.extend([("codec", codec(mount)), ("type", mount.content_type.clone())]);
        rows.push(("copies at", if mount.followers.is_empty() { "-".into() } else { mount.followers.join(", ") }));
    }
    rows.push(("listeners", count(mount.listeners)));
    out += &pairs(&rows);
    out += "\nSettings\n";
    out += &pairs(&settings(&mount.username, &mount.settings.clone().unwrap_or_default()));
    out + &urls(mount)
}

/// A new mount with its password.
pub(crate) fn created(mount: &MountInfo, password: &str) -> String {
    let made = format!("{} is ready: send to any node, listen at any node.\n", sanitize::line(&mount.name));
    if mount.settings.as_ref().is_some_and(|settings| settings.relay.is_some() || settings.transcode.is_some()) {
        return made + &listeners(mount) + &before_delegation(mount);
    }
    made + &encoder(mount, password, &reset_by(mount)) + &listeners(mount) + &before_delegation(mount)
}

/// What to write while nobody outside knows the domain: most make their first mount before they delegate it.
fn before_delegation(mount: &MountInfo) -> String {
    let server = |url| server_of(url).map(|(host, _)| host);
    match (server(&mount.source_url), server(&mount.node_url)) {
        (Some(domain), Some(node)) => format!(
            "\nUntil {} is delegated to the nodes, write the name or the address of a node in its place: {}\n",
            sanitize::line(&domain),
            sanitize::line(&node)
        ),
        _ => String::new(),
    }
}

/// A mount with its new password.
pub(crate) fn reset(mount: &MountInfo, password: &str) -> String {
    let name = sanitize::line(&mount.name);
    format!("{name} has a new password; the old one is not taken any more.\n")
        + &encoder(mount, password, &reset_by(mount))
}

fn reset_by(mount: &MountInfo) -> String {
    format!("radioctl reset-password {}", shell::quote(&mount.name))
}

/// What an encoder needs; `lost` says what to do where the password is lost.
pub(super) fn encoder(mount: &MountInfo, password: &str, lost: &str) -> String {
    let mut rows = vec![("user", mount.username.clone()), ("password", password.to_owned())];
    if let Some((server, port)) = server_of(&mount.source_url) {
        rows.extend([("server", server), ("port", port), ("mount", mount.name.clone())]);
    }
    if let Some(icecast) = icecast_url(mount, &mount.source_url, password) {
        rows.push(("as URL", icecast));
    }
    let once = "The password is shown this once: only its hash is kept.";
    format!("\nEncoder (Icecast 2)\n{}  {once}\n  Lost? {lost}\n{}", pairs(&rows), ffmpeg(mount, password))
}

/// A command that sends, and goes on sending when the node dies that it is connected to: ffmpeg ends then.
fn ffmpeg(mount: &MountInfo, password: &str) -> String {
    // By the domain there is one URL, behind which are the nodes that live; else one for each node.
    let urls = mount.listen_urls.iter().filter_map(|url| icecast_url(mount, url, password));
    let urls: Vec<_> = urls.map(shell::quote).collect();
    // Without a time limit it does not notice for minutes that a machine has lost its power.
    let send = format!("ffmpeg -re -i show.flac {} -rw_timeout 4000000", output_options(&mount.name));
    let turn = match urls.as_slice() {
        [] => return String::new(),
        [url] => format!("{send} {url}"),
        urls => format!("for url in {}; do {send} \"$url\"; done", urls.join(" ")),
    };
    format!(
        "\nffmpeg ends when its node does; in a loop it comes back by itself, as butt, Mixxx and liquidsoap do:\n  \
         while sleep 1; do {turn}; done\n"
    )
}

/// What ffmpeg makes of a mount by its name.
fn output_options(name: &str) -> &'static str {
    match name.rsplit_once('.').map_or("", |(_, extension)| extension) {
        "ogg" | "oga" => "-c:a libvorbis -b:a 128k -content_type application/ogg -f ogg",
        "opus" => "-c:a libopus -b:a 96k -content_type application/ogg -f ogg",
        "flac" => "-c:a flac -content_type application/ogg -f ogg",
        "aac" => "-c:a aac -b:a 128k -content_type audio/aac -f adts",
        _ => "-c:a libmp3lame -b:a 128k -content_type audio/mpeg -f mp3",
    }
}

fn listeners(mount: &MountInfo) -> String {
    let playlists = playlist_urls(mount).into_iter().map(|url| ("playlist", url));
    let rows: Vec<_> = playlists.chain(mount.listen_urls.iter().cloned().map(|url| ("stream", url))).collect();
    if rows.is_empty() { String::new() } else { format!("\nListeners\n{}", pairs(&rows)) }
}

fn urls(mount: &MountInfo) -> String {
    let source = said("send to", &mount.source_url);
    let text = listeners(mount);
    match source {
        Some(row) => format!("\nEncoder\n{}{text}", pairs(&[row])),
        None => text,
    }
}

fn origin(mount: &MountInfo) -> String {
    match (mount.origin.as_str(), mount.waiting) {
        ("", _) => "silent".into(),
        (_, true) => "waiting".into(),
        (origin, false) => origin.to_owned(),
    }
}

fn on_air(mount: &MountInfo) -> String {
    if mount.origin.is_empty() {
        return "no source".into();
    }
    if mount.waiting {
        return format!("waiting for its encoder, which was at {}", mount.origin);
    }
    if !mount.fallback.is_empty() {
        return format!("no source: {} is heard, from {}", mount.fallback, mount.origin);
    }
    let from = said(" from ", &mount.source).map_or_else(String::new, |(word, source)| format!("{word}{source}"));
    let by = said("", &mount.user_agent).map_or_else(String::new, |(_, agent)| format!(" ({agent})"));
    let dj = said(", dj ", &mount.dj).map_or_else(String::new, |(word, dj)| format!("{word}{dj}"));
    format!("at {}{dj}{from}{by}", mount.origin)
}

fn codec(mount: &MountInfo) -> String {
    // A codec of constant bit rate says it itself.
    let known = mount.bitrate_bits_per_s == 0 || mount.codec.ends_with("kbit/s");
    let bitrate = if known { String::new() } else { kbit(mount.bitrate_bits_per_s) };
    let both = format!("{} {bitrate}", mount.codec);
    if both.trim().is_empty() { "-".into() } else { both.trim().to_owned() }
}

fn said<'a>(name: &'a str, value: &str) -> Option<(&'a str, String)> {
    (!value.is_empty()).then(|| (name, value.to_owned()))
}

fn settings(username: &str, settings: &MountSettings) -> Vec<(&'static str, String)> {
    let time = |ms: Option<u32>| ms.map(|ms| duration::show(Duration::from_millis(ms.into())));
    let or_default = |value: Option<String>| value.unwrap_or_else(|| "default".into());
    let mut rows = vec![
        ("user", username.to_owned()),
        ("burst", or_default(time(settings.burst_ms))),
        ("hold", or_default(time(settings.hold_ms))),
        ("max-listeners", settings.max_listeners.map_or_else(|| "no limit".into(), count)),
        ("public", if settings.public == Some(true) { "yes".into() } else { "no".into() }),
    ];
    let texts = [
        ("title", &settings.title),
        ("description", &settings.description),
        ("genre", &settings.genre),
        ("url", &settings.url),
        ("charset", &settings.charset),
        ("source-timeout", &time(settings.source_timeout_ms)),
        ("chain", &settings.chain.map(|chain| chain.to_string())),
        ("sid", &settings.sid.map(|sid| sid.to_string())),
        ("hls-aac", &settings.hls_aac.map(|is_set| is_set.to_string())),
    ];
    rows.extend(texts.into_iter().filter_map(|(name, text)| text.clone().map(|text| (name, text))));
    rows.extend(said("variants", &settings.variants.join(", ")));
    rows.extend(said("fallback", &settings.fallback.join(", ")));
    rows.extend(time(settings.fallback_after_ms).map(|time| ("fallback-after", time)));
    rows.extend(time(settings.silence_after_ms).map(|time| ("silence-after", time)));
    if let Some(RelaySettings { urls, on_demand, allow_private }) = &settings.relay {
        let on_demand = if *on_demand { ", on demand" } else { "" };
        let private = if *allow_private { ", private addresses allowed" } else { "" };
        rows.push(("relay", format!("{}{on_demand}{private}", urls.join(", "))));
    }
    rows.extend(settings.transcode.as_ref().map(|made| ("made of", made_of(made))));
    rows
}

fn made_of(made: &TranscodeSettings) -> String {
    let mut text = format!("{} as {}", made.source, made.codec);
    let numbers = [(made.bitrate_kbit_per_s, "kbit/s"), (made.samplerate_hz, "Hz"), (made.channels, "channels")];
    numbers.iter().filter_map(|(n, unit)| Some(format!(", {} {unit}", (*n)?))).for_each(|part| text += &part);
    text += &made.quality.map_or_else(String::new, |quality| format!(", quality {quality}"));
    text + &made.stereo_mode.as_ref().map_or_else(String::new, |mode| format!(", {mode}"))
}

/// Host and port of an HTTP URL, as encoders ask for them.
fn server_of(url: &str) -> Option<(String, String)> {
    let authority = url.strip_prefix("http://")?.split('/').next()?;
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|b| b.is_ascii_digit()) => (host, port),
        _ => (authority, "80"),
    };
    (!host.is_empty()).then(|| (host.trim_matches(['[', ']']).to_owned(), port.to_owned()))
}

/// What ffmpeg takes for a mount's URL.
fn icecast_url(mount: &MountInfo, url: &str, password: &str) -> Option<String> {
    let rest = url.strip_prefix("http://")?;
    Some(format!("icecast://{}:{}@{rest}", escape(&mount.username), escape(password)))
}

/// Percent-escapes what has a meaning in a URL's user part.
fn escape(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    text.bytes().map(|b| if plain(b) { char::from(b).to_string() } else { format!("%{b:02X}") }).collect()
}

#[cfg(test)]
mod tests {
    use super::{super::example, *};
    use crate::on_air::is_on_air;

    #[test]
    fn a_new_mount() {
        insta::assert_snapshot!(created(&example::mount("/live.mp3"), "tT4kNq7wXc2LmR9dVfaH"));
    }

    #[test]
    fn a_new_password_and_a_user_with_blanks() {
        let mount = MountInfo { username: "anna b@c".into(), ..example::mount("/live.mp3") };
        insta::assert_snapshot!(reset(&mount, "tT4kNq7wXc2LmR9dVfaH"));
    }

    /// One without a domain: whichever node dies, the loop goes on to the next.
    #[test]
    fn a_loop_over_all_nodes_sends_what_the_mount_is_called() {
        let listen_urls = vec!["http://192.0.2.1/talk.ogg".into(), "http://192.0.2.2/talk.ogg".into()];
        let text = ffmpeg(&MountInfo { listen_urls, ..example::mount("/talk.ogg") }, "pw");
        let urls = "for url in icecast://source:pw@192.0.2.1/talk.ogg icecast://source:pw@192.0.2.2/talk.ogg; do";
        assert!(text.contains(urls) && text.contains("-c:a libvorbis"), "{text}");
    }

    #[test]
    fn commands_for_copying_quote_the_mount_name() {
        let text = created(&example::mount("/it's;$(b)\u{202e}"), "pw");
        let quoted = r#"/it'\''s;$(b)'"$(printf '\342\200\256')"''"#;
        assert!(text.contains(&format!("radioctl reset-password '{quoted}\n")), "{text}");
        assert!(text.contains(&format!("{quoted}; done\n")) && !text.contains('\u{202e}'), "{text}");
    }

    #[test]
    fn a_mount_that_waits_for_its_encoder_is_not_on_air() {
        let mount = MountInfo { waiting: true, ..example::on_air() };
        assert!(!is_on_air(&mount) && is_on_air(&example::on_air()));
        assert!(show(&mount).contains("waiting for its encoder, which was at host2"));
    }

    #[test]
    fn a_mount_on_air() {
        insta::assert_snapshot!(show(&example::on_air()));
    }

    #[test]
    fn a_silent_mount() {
        insta::assert_snapshot!(show(&example::mount("/talk.ogg")));
        insta::assert_snapshot!(list(&[example::mount("/talk.ogg")], Look { width: Some(80), colour: false }));
    }

    #[test]
    fn no_mounts() {
        assert!(list(&[], Look::default()).contains("create-mount"));
    }

    #[test]
    fn servers_have_hosts_and_ports() {
        let both = |host: &str, port: &str| Some((host.to_owned(), port.to_owned()));
        assert_eq!(server_of("http://radio.test/a"), both("radio.test", "80"));
        assert_eq!(server_of("http://[2001:db8::1]:8080/a"), both("2001:db8::1", "8080"));
        assert_eq!(server_of("http://[2001:db8::1]/a"), both("2001:db8::1", "80"));
        assert_eq!(server_of(""), None);
    }
}
