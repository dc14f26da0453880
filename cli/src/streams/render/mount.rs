//! Text output for mounts: the list, one mount's details, and encoder instructions with a new password.

use autoradio_machine::Mount;
use autoradio_proto::admin::MountInfo;
use autoradio_rtmp::StreamKey;
use autoradio_text::{sanitize, shell};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{
    format,
    listener_urls::listeners,
    playing::{self, playing_sentence},
};
use crate::{
    base::output::{
        OutputStyle, settings,
        table::{Column, pairs, table},
        units::{count, kbit},
    },
    streams::on_air::playing_of,
};

/// Stands for the password in `show-mount`, because only its hash is stored.
const PASSWORD_PLACEHOLDER: &str = "PASSWORD";

/// The table of all mounts, followed by a sentence for each mount that is impaired or has a waiting source.
pub(crate) fn list(mounts: &[MountInfo], look: OutputStyle) -> String {
    let is_notable = |mount: &&MountInfo| {
        let playing = playing_of(mount);
        playing.impaired || !playing.waiting_sources.is_empty()
    };
    overview(mounts, look) + &playing::warnings(mounts.iter().filter(is_notable).map(playing_sentence), look)
}

/// A table with one row per mount.
pub(crate) fn overview<'a>(mounts: impl IntoIterator<Item = &'a MountInfo>, look: OutputStyle) -> String {
    let mut mounts = mounts.into_iter().peekable();
    if mounts.peek().is_none() {
        return "No mounts yet. Create one: radioctl create-mount /live.mp3\n".into();
    }
    let columns = [
        ("MOUNT", Column::Truncated),
        ("ORIGIN", Column::Text),
        ("PLAYING", Column::Text),
        ("CODEC", Column::Truncated),
        ("LISTENERS", Column::Number),
        ("NOW", Column::Truncated),
    ];
    let row = |mount: &MountInfo| {
        let playing = playing_of(mount);
        let has_no_title = playing.kind == "nothing" && !playing.reason.is_empty();
        let now = if has_no_title { format!("({})", playing.reason) } else { mount.title.clone() };
        vec![mount.name.clone(), origin(mount), playing::brief(&playing), codec(mount), count(mount.listeners), now]
    };
    table(look, &columns, mounts.map(row).collect())
}

/// One mount's state, settings and URLs.
pub(crate) fn show(mount: &MountInfo) -> String {
    let mut out = format!("{}\n", sanitize::line(&mount.name));
    let playing = playing_of(mount);
    let mut rows = vec![("on air", on_air(mount)), ("playing", playing::full(&playing))];
    if !playing.waiting_sources.is_empty() {
        rows.push(("waiting", format!("another source is connected to {}", playing.waiting_sources.join(", "))));
    }
    rows.extend(row_if_set("now", &mount.title));
    if !mount.origin.is_empty() {
        rows.extend([("codec", codec(mount)), ("type", mount.content_type.clone())]);
        rows.push(("copies at", if mount.followers.is_empty() { "-".into() } else { mount.followers.join(", ") }));
    }
    rows.push(("listeners", count(mount.listeners)));
    rows.extend(mount.warnings.iter().map(|warning| ("warning", warning.clone())));
    out += &pairs(&rows);
    out += "\nSettings\n";
    let mut settings = vec![("user", mount.username.clone())];
    settings.extend(settings::rows(&mount.settings.clone().unwrap_or_default()));
    out += &pairs(&settings);
    out + &urls(mount)
}

/// The output of `create-mount`, including the new password.
pub(crate) fn created(mount: &MountInfo, password: &str) -> String {
    let headline =
        format!("{} is ready. Encoders and listeners can connect to any node.\n", sanitize::line(&mount.name));
    if !needs_encoder(mount) {
        return headline + &listeners(mount) + &delegation_hint(mount);
    }
    let encoders = encoder(mount, password, &reset_command(mount)) + &shoutcast(mount, password);
    headline + &encoders + &listeners(mount) + &delegation_hint(mount)
}

/// A hint to use a node's address instead of the domain. Most people create their first mount before they delegate the
/// domain.
fn delegation_hint(mount: &MountInfo) -> String {
    let server = |url| host_and_port(url).map(|(host, _)| host);
    match (server(&mount.source_url), server(&mount.node_url)) {
        (Some(domain), Some(node)) => format!(
            "\nUntil {} is delegated to the nodes, use a node's name or address instead, such as {}\n",
            sanitize::line(&domain),
            sanitize::line(&node)
        ),
        _ => String::new(),
    }
}

/// The output of `reset-password`, including the new password.
pub(crate) fn reset(mount: &MountInfo, password: &str) -> String {
    let name = sanitize::line(&mount.name);
    format!("{name} has a new password; the old one no longer works.\n")
        + &encoder(mount, password, &reset_command(mount))
        + &shoutcast(mount, password)
}

fn reset_command(mount: &MountInfo) -> String {
    format!("radioctl reset-password {}", shell::quote(&mount.name))
}

/// The settings to enter in an encoder. `reset_hint` is the command that replaces a lost password.
pub(crate) fn encoder(mount: &MountInfo, password: &str, reset_hint: &str) -> String {
    let mut rows = vec![("user", mount.username.clone()), ("password", password.to_owned())];
    if let Some((server, port)) = host_and_port(&mount.source_url) {
        rows.extend([("server", server), ("port", port), ("mount", mount.name.clone())]);
    }
    if let Some(icecast) = icecast_url(mount, &mount.source_url, password) {
        rows.push(("as URL", icecast));
    }
    let once = match password {
        crate::base::output::secrets::GIVEN => "The password is the one that you gave. Only its hash is stored.",
        _ => "The password is shown only once, because only its hash is stored.",
    };
    format!(
        "\nEncoder (Icecast 2)\n{}  {once}\n  If you lose it: {reset_hint}\n{}{}",
        pairs(&rows),
        ffmpeg(mount, password),
        obs(mount, password)
    )
}

/// A shell loop that streams with ffmpeg. The loop is needed because ffmpeg exits when its node dies.
fn ffmpeg(mount: &MountInfo, password: &str) -> String {
    // With a domain there is one URL, which resolves to the live nodes. Otherwise there is one URL per node.
    let urls = mount.listen_urls.iter().filter_map(|url| icecast_url(mount, url, password));
    let urls: Vec<_> = urls.map(shell::quote).collect();
    let input = if format::is_video(mount) { "show.mp4" } else { "show.flac" };
    // Without `-rw_timeout`, ffmpeg takes minutes to notice that a machine has lost power.
    let send = format!("ffmpeg -re -i {input} {} -rw_timeout 4000000", format::ffmpeg_options(mount));
    let loop_body = match urls.as_slice() {
        [] => return String::new(),
        [url] => format!("{send} {url}"),
        urls => format!("for url in {}; do {send} \"$url\"; done", urls.join(" ")),
    };
    format!(
        "\nffmpeg exits if its node dies. This loop makes it reconnect, as butt, Mixxx and liquidsoap do:\n  \
         while sleep 1; do {loop_body}; done\n"
    )
}

/// The settings for OBS, or how to turn RTMP on. OBS always sends video, so audio mounts get neither.
fn obs(mount: &MountInfo, password: &str) -> String {
    if !format::suits_obs(mount) {
        return String::new();
    }
    let mut rows = vec![("service", "Custom".to_owned())];
    rows.extend(mount.rtmp_urls.iter().map(|url| ("server", url.clone())));
    rows.push(("stream key", StreamKey::format(&mount.name, &mount.username, password)));
    let note = if mount.rtmp_urls.is_empty() {
        "RTMP is off. To turn it on: radioctl cluster set rtmp-port 1935\n  The server is then rtmp://HOST/live."
    } else {
        "Use an H.264 video encoder, and preferably a keyframe interval of 2 s."
    };
    format!("\nOBS (RTMP)\n{}  {note}\n", pairs(&rows))
}

/// The settings for a SHOUTcast v1 encoder, if the mount accepts one.
pub(crate) fn shoutcast(mount: &MountInfo, password: &str) -> String {
    let settings = mount.settings.as_ref().filter(|settings| settings.shoutcast());
    let Some((settings, (server, _))) = settings.zip(host_and_port(&mount.source_url)) else { return String::new() };
    let audio_port = settings.shoutcast_port.unwrap_or(Mount::SHOUTCAST_PORT_DEFAULT.into());
    let rows = [("server", server), ("port", audio_port.saturating_sub(1).to_string()), ("password", password.into())];
    format!(
        "\nEncoder (SHOUTcast v1)\n{}  SHOUTcast encoders add 1 to this port, so the audio goes to port {audio_port}.\n",
        pairs(&rows)
    )
}

/// Whether the mount gets its audio from an encoder, and not from a relay or a transcoder.
fn needs_encoder(mount: &MountInfo) -> bool {
    mount.settings.as_ref().is_none_or(|settings| settings.relay.is_none() && settings.transcode.is_none())
}

fn urls(mount: &MountInfo) -> String {
    let mut out = String::new();
    if let Some(row) = row_if_set("send to", &mount.source_url) {
        out += &format!("\nEncoder\n{}", pairs(&[row]));
    }
    if needs_encoder(mount) {
        out += &(ffmpeg(mount, PASSWORD_PLACEHOLDER) + &shoutcast(mount, PASSWORD_PLACEHOLDER));
        out += &obs(mount, PASSWORD_PLACEHOLDER);
    }
    out + &listeners(mount)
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
        return format!("waiting for the encoder to reconnect (last connected to {})", mount.origin);
    }
    if !mount.fallback.is_empty() {
        return format!("no source: the fallback {} is heard by listeners (origin {})", mount.fallback, mount.origin);
    }
    if playing_of(mount).kind == "playout" {
        return format!("at {}, from its playlists: see radioctl queue {}", mount.origin, shell::quote(&mount.name));
    }
    let from = row_if_set(" from ", &mount.source).map_or_else(String::new, |(word, source)| format!("{word}{source}"));
    let by = row_if_set("", &mount.user_agent).map_or_else(String::new, |(_, agent)| format!(" ({agent})"));
    let dj = row_if_set(", dj ", &mount.dj).map_or_else(String::new, |(word, dj)| format!("{word}{dj}"));
    format!("at {}{dj}{from}{by}", mount.origin)
}

fn codec(mount: &MountInfo) -> String {
    // Omit the measured bit rate if the codec's description already includes one, as it does for a constant rate.
    let known = mount.bitrate_bits_per_s == 0 || super::format::on_air(mount).kbit_per_s().is_some();
    let bitrate = if known { String::new() } else { kbit(mount.bitrate_bits_per_s) };
    let both = format!("{} {bitrate}", mount.codec);
    if both.trim().is_empty() { "-".into() } else { both.trim().to_owned() }
}

fn row_if_set<'a>(name: &'a str, value: &str) -> Option<(&'a str, String)> {
    (!value.is_empty()).then(|| (name, value.to_owned()))
}

/// The host and port of an HTTP URL, which encoders take as separate fields.
fn host_and_port(url: &str) -> Option<(String, String)> {
    let authority = url.strip_prefix("http://")?.split('/').next()?;
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|b| b.is_ascii_digit()) => (host, port),
        _ => (authority, "80"),
    };
    (!host.is_empty()).then(|| (host.trim_matches(['[', ']']).to_owned(), port.to_owned()))
}

/// The `icecast://` URL, with credentials, that ffmpeg needs.
fn icecast_url(mount: &MountInfo, url: &str, password: &str) -> Option<String> {
    let rest = url.strip_prefix("http://")?;
    Some(format!("icecast://{}:{}@{rest}", escape(&mount.username), escape(password)))
}

/// Percent-encodes text for the user information of a URL.
fn escape(text: &str) -> String {
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ENCODED).to_string()
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::{MountSettings, RelaySettings};

    use super::*;
    use crate::{base::example, streams::on_air::is_on_air};

    #[test]
    fn a_new_mount() {
        insta::assert_snapshot!(created(&example::mount("/live.mp3"), "tT4kNq7wXc2LmR9dVfaH"));
    }

    #[test]
    fn a_new_password_and_a_user_with_blanks() {
        let mount = MountInfo { username: "anna b@c".into(), ..example::mount("/live.mp3") };
        insta::assert_snapshot!(reset(&mount, "tT4kNq7wXc2LmR9dVfaH"));
    }

    /// Without a domain, the loop must move on to the next node when one dies.
    #[test]
    fn ffmpeg_loop_covers_all_nodes_and_matches_the_extension() {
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
    fn encoder_instructions_fit_the_kind_of_mount() {
        let with = |settings| MountInfo { settings: Some(settings), ..example::mount("/a.mp3") };
        let relay = with(MountSettings { relay: Some(RelaySettings::default()), ..MountSettings::default() });
        for text in [created(&relay, "pw"), show(&relay)] {
            assert!(!text.contains("ffmpeg") && text.contains("<autoradio-player"), "{text}");
        }
        let mount =
            with(MountSettings { shoutcast: Some(true), shoutcast_port: Some(9_001), ..MountSettings::default() });
        let expected = "Encoder (SHOUTcast v1)\n  server    radio.example.org\n  port      9000\n  password  pw\n";
        assert!(created(&mount, "pw").contains(expected) && show(&mount).contains("port      9000"));
    }

    #[test]
    fn video_mount_shows_the_settings_for_obs() {
        let off = example::mount("/show/tv.ts");
        let on = MountInfo { rtmp_urls: vec!["rtmp://radio.example.org/live".into()], ..off.clone() };
        let expected = "server      rtmp://radio.example.org/live\n  stream key  show/tv.ts?user=source&pass=a%26b\n";
        assert!(created(&on, "a&b").contains(expected) && reset(&on, "a&b").contains(expected));
        assert!(show(&on).contains("&pass=PASSWORD") && !show(&on).contains("rtmp-port"));
        assert!(created(&off, "pw").contains("rtmp-port") && created(&off, "pw").contains("&pass=pw"));
        assert!(!show(&MountInfo { name: "/live.mp3".into(), ..on }).contains("OBS"));
    }

    #[test]
    fn a_mount_that_waits_for_its_encoder_is_not_on_air() {
        let mount = MountInfo { waiting: true, ..example::on_air() };
        assert!(!is_on_air(&mount) && is_on_air(&example::on_air()));
        assert!(show(&mount).contains("waiting for the encoder to reconnect (last connected to host2)"));
    }

    #[test]
    fn playout_is_on_air_without_a_warning() {
        let playing = autoradio_proto::admin::Playing { kind: "playout".into(), ..Default::default() };
        let mount = MountInfo { playing: Some(playing), ..example::on_air() };
        assert!(show(&mount).contains("from its playlists: see radioctl queue /live"), "{}", show(&mount));
        let listed = list(&[mount], OutputStyle::default());
        assert!(listed.contains("playout") && !listed.contains('!'), "{listed}");
    }

    #[test]
    fn a_mount_on_air() {
        insta::assert_snapshot!(show(&example::on_air()));
    }

    #[test]
    fn a_silent_mount() {
        insta::assert_snapshot!(show(&example::mount("/talk.ogg")));
        insta::assert_snapshot!(list(&[example::mount("/talk.ogg")], OutputStyle { width: Some(80), colour: false }));
    }

    #[test]
    fn no_mounts() {
        assert!(list(&[], OutputStyle::default()).contains("create-mount"));
    }

    #[test]
    fn host_and_port_are_parsed() {
        let both = |host: &str, port: &str| Some((host.to_owned(), port.to_owned()));
        assert_eq!(host_and_port("http://radio.test/a"), both("radio.test", "80"));
        assert_eq!(host_and_port("http://[2001:db8::1]:8080/a"), both("2001:db8::1", "8080"));
        assert_eq!(host_and_port("http://[2001:db8::1]/a"), both("2001:db8::1", "80"));
        assert_eq!(host_and_port(""), None);
    }
}
