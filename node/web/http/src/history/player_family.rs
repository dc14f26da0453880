//! Maps a user agent to a player family. The history stores only the family, so the names must not change.

/// Lower-case parts of a user agent, and their family. The first match applies, so a program comes before the library
/// or the browser that its user agent also names.
const FAMILIES: &[(&[&str], &str)] = &[
    // Royalty reports leave this family out. The rows are search engines, link previews and monitors.
    (&["bot/", "bot;", "bot)", "bot-", "crawler", "spider", "slurp", "googleother", "google-inspectiontool"], "Robot"),
    (&["facebookexternalhit", "facebot", "meta-external", "whatsapp/", "skypeuripreview", "bingpreview"], "Robot"),
    (&["slackbot", "slack-imgproxy", "mastodon/", "embedly", "iframely"], "Robot"),
    (
        &["uptime-kuma", "pingdom", "statuscake", "site24x7", "check_http", "zabbix", "datadog", "newrelicpinger"],
        "Robot",
    ),
    (&["blackbox exporter", "blackbox-exporter", "kube-probe", "elb-healthchecker", "censysinspect", "zgrab"], "Robot"),
    // Podcast directories, hosts and transcribers. OPAWG's list of user agents names these and many rarer ones.
    (&["podcastindex", "podchaser", "listennotes", "podcast sync", "podcast-sync", "amazon music podcast"], "Robot"),
    (&["itunesstored", "google-podcast", "deezer podcasters", "podbeanfeedreader", "podtrac", "fyyd-poll"], "Robot"),
    (&["podscribe", "rephonic", "magellanai", "podverse/feed", "taddy podcast", "op3-fetcher", "feedly/"], "Robot"),
    (&["importer", "anchorimport", "transcrib", "feedvalidator", "feedparser", "podcast-archiver"], "Robot"),
    (&["sonos"], "Sonos"),
    (&["alexa", "echo/"], "Alexa"),
    (&["crkey", "chromecast"], "Chromecast"),
    (&["tunein"], "TuneIn"),
    (&["roku"], "Roku"),
    (&["kodi", "xbmc"], "Kodi"),
    (&["vlc"], "VLC"),
    (&["mpv"], "mpv"),
    (&["nsplayer", "windows-media-player"], "Windows Media Player"),
    (&["mplayer"], "MPlayer"),
    (&["winamp"], "Winamp"),
    (&["foobar2000"], "foobar2000"),
    (&["music player daemon"], "MPD"),
    (&["itunes", "music/"], "iTunes"),
    (&["applecoremedia"], "Apple Core Media"),
    (&["exoplayer", "androidxmedia3", "stagefright", "dalvik"], "Android"),
    (&["liquidsoap"], "Liquidsoap"),
    (&["icecast", "shoutcast"], "Stream server"),
    (&["gstreamer"], "GStreamer"),
    (&["lavf", "ffmpeg"], "FFmpeg"),
    (&["curl/", "wget/", "python", "go-http-client", "streamripper"], "Download tool"),
    (&["edg/", "edge/", "edga/", "edgios/"], "Edge"),
    (&["opr/", "opera"], "Opera"),
    (&["samsungbrowser"], "Samsung Internet"),
    (&["firefox/", "fxios/"], "Firefox"),
    (&["chrome/", "chromium/", "crios/"], "Chrome"),
    (&["safari/"], "Safari"),
    (&["mozilla/"], "Other browser"),
];

/// Apple's and Spotify's own fetchers, and the Apple Watch, which repeats a download of its phone. Their names are too
/// short to search for.
fn is_directory_or_watch(agent: &str) -> bool {
    matches!(agent, "spotify/1.0" | "itms")
        || ["atc/", "itms/", "(null) watchos/"].iter().any(|it| agent.starts_with(it))
}

pub(super) fn of(user_agent: &str) -> &'static str {
    let agent = user_agent.to_ascii_lowercase();
    if is_directory_or_watch(&agent) {
        return "Robot";
    }
    let found = FAMILIES.iter().find(|(parts, _)| parts.iter().any(|part| agent.contains(part)));
    found.map_or("Other", |(_, family)| family)
}

#[cfg(test)]
mod tests {
    #[test]
    fn program_is_preferred_to_the_library_or_browser_that_it_names() {
        let chrome =
            "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0 Safari/537.36";
        for (agent, family) in [
            (chrome, "Chrome"),
            (&format!("{chrome} Edg/131.0"), "Edge"),
            (&format!("{chrome} CrKey/1.56"), "Chromecast"),
            ("Mozilla/5.0 (iPhone) AppleWebKit/605.1.15 Version/17.0 Mobile/15E148 Safari/604.1", "Safari"),
            ("Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)", "Robot"),
            ("facebookexternalhit/1.1", "Robot"),
            ("Slackbot-LinkExpanding 1.0 (+https://api.slack.com/robots)", "Robot"),
            ("check_http/v2.3.3 (monitoring-plugins 2.3.3)", "Robot"),
            ("AppleCoreMedia/1.0.0.21A329 (iPhone; U; CPU OS 17_0 like Mac OS X; en_us)", "Apple Core Media"),
            ("Linux UPnP/1.0 Sonos/80.1-55240 (ZPS27)", "Sonos"),
            ("VLC/3.0.18 LibVLC/3.0.18", "VLC"),
            ("libmpv", "mpv"),
            ("atc/1.0 watchOS/10.1 model/Watch6,2", "Robot"),
            ("Spotify/1.0", "Robot"),
            ("Spotify/8.9.2 Android/34 (Pixel 8)", "Other"),
            ("Overcast/1.0 Podcast Sync (3 subscribers)", "Robot"),
            ("Overcast/3.0 (+http://overcast.fm/; iOS podcast app)", "Other"),
            ("Lavf/59.27.100", "FFmpeg"),
            ("", "Other"),
        ] {
            assert_eq!(super::of(agent), family, "{agent}");
        }
    }
}
