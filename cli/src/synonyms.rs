//! Parses the command line, accepting synonyms that other tools use (`ls`, `rm`, `members`) or suggesting the right
//! command.

use std::ffi::OsString;

use clap::{
    Parser,
    error::{ContextKind, ContextValue, ErrorKind},
};

use crate::{args::Args, help};

/// Groups of interchangeable verbs.
const VERBS: [&[&str]; 5] = [
    &["list", "ls"],
    &["create", "add", "new"],
    &["delete", "remove", "rm", "del", "revoke"],
    &["show", "get", "info"],
    &["edit", "set", "update"],
];

/// Each entry has three parts: the synonyms, the command that they stand for, and the subcommand to use if the user
/// gives none.
const NOUNS: [(&[&str], &str, &str); 19] = [
    (&["mount", "mounts", "streams", "sources", "ls"], "mount", "list"),
    (&["nodes", "member", "members", "servers", "peers", "list-nodes"], "node", "list"),
    (&["users"], "user", "list"),
    (&["tokens"], "token", "list"),
    (&["alerts"], "alert", "list"),
    (&["hooks", "webhook", "webhooks"], "hook", "list"),
    (&["track", "tracks", "songs", "music"], "library", "list"),
    (&["playlists"], "playlist", "list"),
    (&["downloads"], "download", "list"),
    (&["shows"], "show", "list"),
    (&["schedule"], "show", "week"),
    (&["djs"], "dj", "list"),
    (&["listeners", "account", "accounts"], "listener", "list"),
    (&["bans"], "ban", "list"),
    (&["trash"], "bin", "list"),
    (&["backups"], "backup", "list"),
    (&["settings", "config"], "cluster", "show"),
    (&["health"], "status", ""),
    (&["top", "watch"], "status", "--watch"),
];

/// Hints for unknown commands whose job is done some other way.
const HINTS: [(&[&str], &str); 10] = [
    (&["init", "join"], "to create a cluster, run autoradio-node init; to join one, run autoradio-node join HOST"),
    (&["start", "stop", "restart"], "use systemctl to start, stop or restart autoradio-node"),
    (&["log", "logs"], "see journalctl -u autoradio-node, radioctl events, or radioctl audit"),
    (&["kick"], "see radioctl source kick"),
    (&["upload"], "see radioctl library add, or radioctl put-file"),
    (&["skip", "next"], "see radioctl queue MOUNT skip"),
    (&["clock", "clocks", "daypart", "dayparts"], "see radioctl playlist create --help"),
    (&["undo", "undelete"], "see radioctl bin restore"),
    (&["unban"], "see radioctl ban delete"),
    (&["snapshot"], "see radioctl backup"),
];

/// Like [`Args::try_parse_from`], but retries an unknown subcommand with its synonyms.
pub(crate) fn parse(line: &[OsString]) -> Result<Args, clap::Error> {
    let mut error = match parse_exact(line) {
        Err(error) if is_unknown(&error) => error,
        Err(error) if error.kind() == ErrorKind::UnknownArgument => return stats_as_status(line).ok_or(error),
        known => return known,
    };
    let word = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string).unwrap_or_default();
    // Find the position of the unknown subcommand. The same word may also appear earlier as an option's value.
    let is_unknown_word =
        |at: &usize| line[*at] == *word && Args::try_parse_from(&line[..=*at]).is_err_and(|it| is_unknown(&it));
    let Some(at) = (1..line.len()).find(is_unknown_word) else { return Err(error) };
    let next = line.get(at + 1).and_then(|next| next.to_str()).filter(|next| !next.starts_with(['-', '/']));
    for (meant, replaced) in candidates(&word, next) {
        let mut line = line.to_vec();
        line.splice(at..at + replaced, meant.split_whitespace().map(OsString::from));
        match parse_exact(&line) {
            Err(error) if is_unknown(&error) => {}
            known => return known,
        }
    }
    if let Some((_, hint)) = HINTS.iter().find(|(words, _)| words.contains(&word.as_str())) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![(*hint).into()]));
    }
    Err(error)
}

/// Earlier releases accepted `stats` for `status`, so `stats` with an option of `status` still runs that command.
fn stats_as_status(line: &[OsString]) -> Option<Args> {
    let at = (1..line.len()).find(|at| line[*at] == "stats" && Args::try_parse_from(&line[..=*at]).is_ok())?;
    Args::try_parse_from([&line[..at], &["status".into()], &line[at + 1..]].concat()).ok()
}

fn parse_exact(line: &[OsString]) -> Result<Args, clap::Error> {
    Args::try_parse_from(line).map_err(|error| match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            help::command().try_get_matches_from(line).err().unwrap_or(error)
        }
        _ => error,
    })
}

fn is_unknown(error: &clap::Error) -> bool {
    error.kind() == ErrorKind::InvalidSubcommand
}

/// Candidate replacements for an unknown word, each with the number of arguments it replaces.
fn candidates(word: &str, next: Option<&str>) -> Vec<(String, usize)> {
    let mut all: Vec<_> = synonyms(word).into_iter().map(|verb| (verb.to_owned(), 1)).collect();
    let (noun, verb, replaced) = match NOUNS.iter().find(|(words, ..)| words.contains(&word)) {
        Some((_, noun, usual)) => (*noun, next.unwrap_or(usual), 1 + usize::from(next.is_some())),
        None => word.split_once('-').map_or((word, "", 1), |(verb, noun)| (noun, verb, 1)),
    };
    for verb in synonyms(verb) {
        all.extend(
            [format!("{noun} {verb}"), format!("{verb}-{noun}"), format!("{verb}-{noun}s")].map(|it| (it, replaced)),
        );
    }
    all.retain(|(meant, _)| !meant.starts_with('-'));
    all
}

fn synonyms(verb: &str) -> Vec<&str> {
    VERBS.iter().find(|words| words.contains(&verb)).map_or(vec![verb], |words| words.to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<String, String> {
        let line: Vec<_> = ["radioctl"].into_iter().chain(line.split(' ')).map(OsString::from).collect();
        parse(&line).map(|args| format!("{args:?}")).map_err(|error| error.to_string())
    }

    #[test]
    fn synonyms_are_accepted() {
        for (typed, meant) in [
            ("mounts -o json", "list-mounts -o json"),
            ("--server nodes nodes", "--server nodes node list"),
            ("members", "node list"),
            ("member del host1", "node remove host1"),
            ("mount add /a --title mount", "create-mount /a --title mount"),
            ("remove-mount /a", "delete-mount /a"),
            ("hook rm 4", "hook delete 4"),
            ("djs /a", "dj list /a"),
            ("tracks", "library list"),
            ("playlists rm night", "playlist delete night"),
            ("queue /a rm 2", "queue /a remove 2"),
            ("top", "status --watch"),
            ("stats -w --all", "status --watch --all"),
        ] {
            assert_eq!(read(typed), Ok(read(meant).unwrap()), "{typed}");
        }
    }

    #[test]
    fn unknown_commands_get_hints() {
        for (typed, hint) in [
            ("join host1", "autoradio-node join"),
            ("stauts", "'status'"),
            ("node frobnicate", "'frobnicate'"),
            ("nodes --help", "Example: radioctl node list"),
            ("help drain", "Example: radioctl drain"),
        ] {
            assert!(read(typed).is_err_and(|error| error.contains(hint)), "{:?}", read(typed));
        }
    }
}
