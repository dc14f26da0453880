//! The text of `radioctl --help`.

use clap::Command;

/// Related commands share a row.
type Row = (&'static str, &'static str);

/// The groups follow the manual.
const GROUPS: [(&str, &[Row]); 6] = [
    (
        "Streams",
        &[
            ("create-mount, delete-mount", "Add or delete a stream, which is called a mount"),
            ("list-mounts, show-mount", "Show the state, settings and URLs of mounts"),
            ("edit-mount", "Set playlists, fallback, relay, access, recording"),
            ("reset-password", "Give a mount's encoder a new password"),
            ("create-transcoding-mount, edit-transcoding-mount", "Offer another codec or bit rate"),
            ("put-file, list-files, delete-file", "Files for fallbacks, intros and covers"),
            ("source", "Disconnect or switch the encoder that is on air"),
            ("send", "Stream audio to a mount, with lossless failover"),
        ],
    ),
    (
        "Programme",
        &[
            ("library", "Upload, sync, tag and move music"),
            ("playlist", "Rotations, dayparts, clocks, jingles and spots"),
            ("queue", "See what plays now and next; skip or add a track"),
            ("programme", "Preview what a mount will play on a day"),
            ("show, episode", "The weekly schedule; podcasts and listen-again"),
            ("download", "Fetch news or other tracks from URLs and feeds"),
            ("bin", "Undo a deletion"),
        ],
    ),
    (
        "Listeners",
        &[
            ("listener", "Who is listening now, and their lag; accounts"),
            ("ban", "Block addresses or players"),
            ("link, link-secret", "Expiring links to a private mount"),
            ("alias", "Keep the URLs of a previous server working"),
            ("route", "Explain which node a listener is sent to"),
        ],
    ),
    (
        "Records",
        &[
            ("stats", "Listener hours, peaks, countries and players"),
            ("history, timeline", "Titles that played; outages and their causes"),
            ("report, spots", "Royalty reports; airings of sponsors' spots"),
            ("recording", "List and download what was broadcast"),
            ("erase-sessions, delete-expired", "Erase listener data, or expired records, now"),
        ],
    ),
    (
        "Cluster",
        &[
            ("status, doctor, check", "Health; find and fix problems; Nagios plugin"),
            ("cluster", "Settings: domain, time zone, HTTPS, nightly backup"),
            ("apply, export", "Keep the whole configuration in a file"),
            ("import", "Move from Icecast or AzuraCast"),
            ("alert, hook, events", "Mail or chat on trouble; webhooks; live events"),
            ("node, token", "List and remove servers; let a new one join"),
            ("drain, undrain", "Take a server out of service, and put it back"),
            ("backup, restore, raft", "Back up; restore; recover a lost majority"),
            ("dns, cert", "Your own DNS records; the HTTPS certificate"),
            ("version, help", "Print the version, or the help of a command"),
        ],
    ),
    (
        "People",
        &[
            ("user, console", "Staff and their roles; a link to the web console"),
            ("dj", "DJs, who stream with their own passwords"),
            ("api-token, auth", "Tokens for the HTTP API; logins on port 2379"),
            ("audit", "Who changed what, and when"),
        ],
    ),
];

const NAMES_WIDTH: usize = 26;

const OPTIONS: &str = "\
Global options:
  -o, --output FORMAT         table, json, or csv for records
      --timeout TIME          How long to wait for a response [default: 10s]
      --socket PATH           The local node [env: AUTORADIO_ADMIN_SOCKET]
      --server HOST[:PORT]    Another node, on port 2379 [env: AUTORADIO_SERVER]
      --user NAME             Log in there [env: AUTORADIO_USER]
      --password-file FILE    That user's password [env: AUTORADIO_PASSWORD]
      --cacert FILE           The server's CA [env: AUTORADIO_CACERT]
      --cert, --key FILE      For TLS [env: AUTORADIO_CERT] [env: AUTORADIO_KEY]
  -h, --help, -V, --version   man radioctl has more, and the exit codes
";

pub(super) fn text(command: &Command) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let mut text = format!(
        "{about}\n\nUsage: radioctl [OPTIONS] COMMAND. For details: radioctl COMMAND --help\n\
         Most commands are nouns that take the verbs add, list, show, edit and delete.\n\n"
    );
    for (heading, rows) in GROUPS {
        text += &format!("{heading}:\n");
        text.extend(rows.iter().map(|(names, summary)| format!("  {names:NAMES_WIDTH$}  {summary}\n")));
    }
    text + OPTIONS
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::args::Args;

    #[test]
    fn overview_has_each_command_once_and_each_global_option() {
        let command = crate::help::command();
        let rows = GROUPS.into_iter().flat_map(|(_, rows)| rows);
        let mut listed = Vec::from_iter(rows.flat_map(|(names, _)| names.split(", ")));
        let mut all = Vec::from_iter(command.get_subcommands().map(Command::get_name));
        listed.sort_unstable();
        all.sort_unstable();
        assert_eq!(listed, all);
        for option in command.get_arguments().filter_map(clap::Arg::get_long) {
            assert!(OPTIONS.contains(&format!("--{option}")), "{option}");
        }
    }

    #[test]
    fn overview_fits_two_screens() {
        let text = text(&Args::command());
        assert!(text.lines().count() <= 2 * 30, "{text}");
        assert!(text.lines().all(|line| line.len() <= 84), "{text}");
    }

    #[test]
    fn usual_verbs_work_with_every_noun() {
        let usual = [("create", "add"), ("info", "show"), ("remove", "delete"), ("revoke", "delete")];
        for noun in Args::command().get_subcommands() {
            for (own, usual) in usual.into_iter().filter(|(own, _)| noun.find_subcommand(own).is_some()) {
                assert_eq!(noun.find_subcommand(usual).map(Command::get_name), Some(own), "{}", noun.get_name());
            }
        }
    }
}
