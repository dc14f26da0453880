//! Headings for the commands with many options.

use clap::Command;

/// Each heading, with the names of its options.
type Headings = &'static [(&'static str, &'static str)];

const MOUNT: Headings = &[
    ("Transcoding", "source codec bitrate samplerate channels quality stereo-mode"),
    ("Name and appearance", "title description genre url cover station-logo station-color public hidden shortcode"),
    ("Playlists", "playlist add-playlist remove-playlist playout-bitrate playout-format public-queue"),
    (
        "Encoders and DJs",
        "username password-from charset source-timeout convert-sources level-djs sid shoutcast shoutcast-port",
    ),
    ("Relay", "relay relay-on-demand allow-private"),
    ("Without a source", "fallback add-fallback remove-fallback fallback-after silence-after hold"),
    ("Delivery to listeners", "latency burst intro chain hls-aac variants"),
    ("Who may listen", "private require-account allow-countries deny-countries max-listeners max-listen-time"),
    (
        "Asking your own server who may listen",
        "auth-url auth-remove-url auth-header auth-timelimit-header auth-forward-headers auth-header-prefix",
    ),
    ("Recording", "record rewind"),
];

const PLAYLIST: Headings = &[
    ("Tracks", "folder track from clock genre artist year newer-than older-than"),
    ("Order and repeats", "shuffle seed repeat-track repeat-artist repeat-album us-limits requests"),
    ("Sound", "crossfade segue normalize"),
    ("Times", "slot first-date last-date exclusive restart"),
    (
        "Jingles, spots and news",
        "jingle-every jingle-at insert-every insert-at-minutes insert-at-times insert-in-clocks on-time inserts-are-songs",
    ),
];

const SHOW: Headings = &[
    ("Times", "slot runs from until"),
    ("Content", "dj playlist track relay relay-allow-private repeat-of finish-track inserts"),
    ("Episodes and podcast", "listen-again podcast expire author language category explicit email guid moved-to"),
];

const TRACK: Headings = &[
    ("Tags", "artist title album label isrc genre year track-number composer cover"),
    ("Playback", "start end segue gain"),
];

/// `name` is the command as it is typed. An option without a heading stays at the top.
pub(super) fn add(command: Command, name: &str) -> Command {
    let headings = match name {
        "create-mount" | "create-transcoding-mount" | "edit-mount" => MOUNT,
        "playlist create" | "playlist edit" => PLAYLIST,
        "show create" | "show edit" => SHOW,
        "library edit" => TRACK,
        _ => return command,
    };
    command.mut_args(|option| {
        let has_it = |names: &str| names.split(' ').any(|name| option.get_long() == Some(name));
        match headings.iter().find(|(_, names)| has_it(names)) {
            Some((heading, _)) => option.help_heading(*heading),
            None => option,
        }
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const OPTIONS_PER_HEADING_MAX: usize = 12;

    fn check(command: &Command) {
        let mut counts = BTreeMap::<_, usize>::new();
        for option in command.get_opts().filter(|option| !option.is_hide_set()) {
            *counts.entry(option.get_help_heading()).or_default() += 1;
        }
        assert!(counts.values().all(|count| *count <= OPTIONS_PER_HEADING_MAX), "{}: {counts:?}", command.get_name());
        command.get_subcommands().for_each(check);
    }

    #[test]
    fn long_lists_of_options_have_headings() {
        check(&crate::help::command());
    }
}
