//! How to listen to a mount: its URLs, the web player, and the rules that listeners must satisfy.

use autoradio_description::Codec;
use autoradio_proto::admin::{MountInfo, MountSettings};
use autoradio_text::{sanitize, shell};

use super::format;
use crate::{base::output::table::pairs, streams::json::playlist_urls};

pub(super) fn listeners(mount: &MountInfo) -> String {
    let Some(first_url) = mount.listen_urls.first() else { return String::new() };
    let (settings, codec) = (mount.settings.clone().unwrap_or_default(), format::codec(mount));
    let has_hls = settings.hls_aac() || codec != Some(Codec::Vorbis);
    let playlists = playlist_urls(mount).into_iter().map(|url| ("playlist", url));
    let streams = mount.listen_urls.iter().map(|url| ("stream", url.clone()));
    let hls = mount.listen_urls.iter().filter(|_| has_hls).map(|url| ("HLS", format!("{url}.m3u8")));
    let rewindable = mount.listen_urls.iter().filter(|_| has_hls && settings.rewind_s() > 0);
    let rewind = rewindable.map(|url| ("rewind", format!("{url}.hls/rewind.m3u8")));
    let rows: Vec<_> = playlists.chain(streams).chain(hls).chain(rewind).collect();
    let name = shell::quote(&mount.name);
    let aac = aac_reason(codec, first_url).filter(|_| !settings.hls_aac());
    let aac = aac.map(|reason| format!("{reason} To play in every browser: radioctl edit-mount {name} --hls-aac"));
    let notes = rules(&name, &settings).into_iter().chain(aac).map(|note| format!("  {}\n", sanitize::line(&note)));
    format!("\nListeners\n{}{}{}", pairs(&rows), notes.collect::<String>(), player(mount, first_url))
}

/// Why some browsers cannot play the mount without `--hls-aac`.
fn aac_reason(codec: Option<Codec>, url: &str) -> Option<String> {
    Some(match codec {
        Some(Codec::Aac) => return None,
        Some(Codec::Mp3) => {
            "The web player can play this MP3 stream, but browsers that open the HLS URL directly need AAC.".into()
        }
        Some(Codec::Vorbis) => format!("Vorbis cannot be sent as HLS, so {url}.m3u8 needs AAC."),
        Some(_) => "Some browsers cannot play this codec or cannot open the HLS URL.".into(),
        None => "Browsers can open the HLS URL only if the source sends AAC.".into(),
    })
}

/// One sentence for each rule that can reject a listener. `name` is quoted for the shell.
fn rules(name: &str, settings: &MountSettings) -> Vec<String> {
    let has_countries = !settings.allow_countries.is_empty() || !settings.deny_countries.is_empty();
    let rules = [
        settings
            .private()
            .then(|| format!("The mount is private. To create signed URLs: radioctl link {name} --expires 24h")),
        settings
            .require_account()
            .then(|| format!("Listeners log in with an account. To add one: radioctl listener add {name} NAME")),
        settings.auth_url.as_ref().map(|_| "The mount's auth URL decides who may listen.".to_owned()),
        has_countries.then(|| "Listeners from some countries are rejected.".to_owned()),
        settings.transcode.as_ref().map(|it| format!("The listener rules of {} apply to this mount too.", it.source)),
    ];
    rules.into_iter().flatten().collect()
}

fn player(mount: &MountInfo, url: &str) -> String {
    let Some(server) = url.strip_suffix(mount.name.as_str()) else { return String::new() };
    // A private mount plays only with the query of a signed link.
    let is_private = mount.settings.as_ref().is_some_and(MountSettings::private);
    let query = if is_private { " query=\"expires=TIME&amp;signature=HEX\"" } else { "" };
    let escape = |text: &str| sanitize::line(&text.replace('&', "&amp;").replace('"', "&quot;").replace('<', "&lt;"));
    format!(
        "\nWeb player (on an HTTPS page, change http to https)\n  <script src=\"{}/player.js\"></script>\n  <autoradio-player mount=\"{}\"{query}></autoradio-player>\n",
        escape(server),
        escape(&mount.name)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::example;

    fn with(name: &str, settings: MountSettings) -> String {
        listeners(&MountInfo { settings: Some(settings), ..example::mount(name) })
    }

    #[test]
    fn hls_aac_is_suggested_only_where_it_is_needed() {
        let has = |name, hls_aac| {
            let text = with(name, MountSettings { hls_aac: Some(hls_aac), ..MountSettings::default() });
            (text.contains(&format!("  HLS       http://radio.example.org{name}.m3u8\n")), text.contains("--hls-aac"))
        };
        assert_eq!([has("/a.aac", false), has("/a.ogg", true)], [(true, false); 2]);
        assert_eq!([has("/a.opus", false), has("/a.ogg", false)], [(true, true), (false, true)]);
    }

    #[test]
    fn rewind_url_is_shown_only_if_the_mount_can_be_rewound() {
        let url = "http://radio.example.org/a.aac.hls/rewind.m3u8";
        let has = |rewind_s| with("/a.aac", MountSettings { rewind_s, ..MountSettings::default() }).contains(url);
        assert_eq!([None, Some(0), Some(60)].map(has), [false, false, true]);
    }

    #[test]
    fn protected_mounts_say_how_to_get_in() {
        let text = with(
            "/a&b",
            MountSettings { private: Some(true), require_account: Some(true), ..MountSettings::default() },
        );
        for expected in ["radioctl link '/a&b' --expires", "radioctl listener add '/a&b' NAME", "mount=\"/a&amp;b\""] {
            assert!(text.contains(expected), "{text}");
        }
    }
}
