//! Adds examples to each subcommand's help, and hides the global options there.

use clap::{Command, CommandFactory};

use crate::args::Args;

/// Examples for commands that do not define their own. A command's help shows every example that starts with its name.
const EXAMPLES: &[&str] = &[
    "status --watch",
    "status --all",
    "doctor",
    "check --mount /live.mp3",
    "export",
    "import /etc/icecast2/icecast.xml --dry-run",
    "events source-up source-down --mount /live.mp3",
    "hook add source-down https://example.org/hook",
    "hook add title 'https://example.org/playing?artist={artist}&title={title}' --mount /live.mp3",
    "hook list",
    "hook test 42",
    "alert add ntfy https://ntfy.sh/a-secret-topic",
    "alert add mail - --to owner@example.org --on dead-air,node-down --delay 1m",
    "alert add heartbeat https://monitor.example.org/ping/KEY",
    "alert list",
    "alert edit 42 --delay 2m --clear on",
    "alert test 42",
    "alert delete 42",
    "hook delete 42",
    "create-mount /live.mp3 --fallback silence",
    "edit-transcoding-mount /low.mp3 --source /live.ogg --codec mp3 --bitrate 96",
    "list-mounts",
    "show-mount /live.mp3",
    "edit-mount /live.mp3 --genre Jazz --clear max-listeners",
    "edit-mount /live.mp3 --playlist night:3,best,ids",
    "delete-mount /old.mp3",
    "reset-password /live.mp3",
    "library add ~/Music/Jazz",
    "library add station-id.wav --folder Jingles --mount /live.mp3",
    "library sync ~/Music --dry-run",
    "library sync /mnt/studio/news --folder News --watch --yes",
    "library list miles davis",
    "library list --folder Jazz --sort -added",
    "library folders Jazz",
    "library edit Jazz/One.flac --artist Anna --title One",
    "library edit Jazz/One.flac --start 1.5s --segue 3:41 --gain -2",
    "library edit --folder Jazz/Live --genre Jazz --cover front.jpg",
    "library move Jazz/One.flac Jazz/Two.flac Best",
    "library move Christmas Seasons/Winter",
    "library delete Jazz/One.flac",
    "library delete --folder Christmas",
    "library missing",
    "library unfinished",
    "library discard 5f0c2a9e41d7b386",
    "bin list --since 2d",
    "bin restore Christmas",
    "bin restore show:Jazz --dry-run",
    "bin empty tracks",
    "playlist create night Jazz --shuffle",
    "playlist create best best.m3u",
    "playlist create ids Jingles --jingle-every 4",
    "playlist create morning --genre Pop --year 1980s --shuffle --slot 'Mon-Fri 06:00-10:00' --exclusive",
    "playlist create hour --clock ids,hits,oldies,hits",
    "playlist create news --folder News --insert-at-minutes 0 --on-time",
    "playlist edit talks --crossfade off --normalize false",
    "playlist list",
    "playlist show night",
    "playlist delete night",
    "queue /live.mp3",
    "programme /live.mp3 --date tomorrow",
    "download add News/latest.mp3 https://news.example.org/bulletin.mp3 --every 10m --max-age 2h",
    "download edit News/latest.mp3 --at 05:50,11:50 --clear every",
    "download list",
    "download run News/latest.mp3",
    "download delete News/latest.mp3",
    "show create /live.mp3 Jazz --slot 'Tue 20:00-22:00' --dj anna",
    "show create /live.mp3 Partner --slot 'Sun 10:00-12:00' --runs first --relay https://radio.example.org/live.mp3",
    "show edit /live.mp3 Jazz --listen-again --expire 30d",
    "show list",
    "show info /live.mp3 Jazz",
    "show week /live.mp3",
    "show cancel /live.mp3 Jazz 2027-01-05",
    "show move /live.mp3 Jazz 2027-01-12 '2027-01-13 18:00-20:00'",
    "show restore /live.mp3 Jazz 2027-01-05",
    "show delete /live.mp3 Jazz",
    "episode list /live.mp3 Jazz",
    "episode info /live.mp3 Jazz latest",
    "episode get /live.mp3 Jazz 2027-01-05 > jazz.mp3",
    "episode add /live.mp3 Jazz interview.mp3 --publish '2027-02-01 06:00' --season 2 --number 14",
    "episode delete /live.mp3 Jazz latest",
    "episode edit /live.mp3 Jazz 2027-01-05 --title 'Winter songs'",
    "episode trim /live.mp3 Jazz latest --start 45s --end 1:58:00",
    "episode replace /live.mp3 Jazz 2027-01-05 edited.flac",
    "episode withdraw /live.mp3 Jazz 2027-01-05",
    "episode restore /live.mp3 Jazz 2027-01-05",
    "episode upload /live.mp3 Jazz 2027-01-12 holiday.mp3",
    "episode uploads /live.mp3",
    "episode delete-upload /live.mp3 Jazz 2027-01-12",
    "dj list /live.mp3",
    "dj invite /live.mp3 anna",
    "dj reset-password /live.mp3 anna",
    "dj delete /live.mp3 anna",
    "source kick /live.mp3",
    "listener add /members.mp3 anna",
    "listener add /members.mp3 ben --password-from password.txt",
    "listener list /members.mp3",
    "listener delete /members.mp3 anna",
    "listener import /members.mp3 /etc/icecast2/members.htpasswd",
    "link /preview.mp3 --expires 24h",
    "link-secret show",
    "link-secret replace",
    "ban add 203.0.113.0/24 --until 7d --reason flooding",
    "ban add --user-agent streamripper",
    "ban add --file blocklist.txt",
    "ban list",
    "ban delete 203.0.113.0/24",
    "dns add www A 192.0.2.80",
    "dns add @ MX 10 mail.example.org --ttl 1h",
    "dns list",
    "dns delete www A",
    "alias add :8000/radio.mp3 /live.mp3",
    "alias add /public/jazz/embed /live.mp3 --kind player",
    "alias edit :8000/radio.mp3 /rock.mp3",
    "alias list",
    "alias delete :8000/radio.mp3",
    "recording list /live.mp3",
    "recording get /live.mp3 --from 20:00 --duration 1h > show.mp3",
    "route explain 203.0.113.9 /live.ogg",
    "drain host1 --wait 30m",
    "undrain host1",
    "node list",
    "node remove host3",
    "node leave",
    "node restart-now",
    "node find 192.0.2.2 192.0.2.3",
    "backup > autoradio.snapshot",
    "backup --to /srv/backup/radio",
    "backup list /srv/backup/radio",
    "backup reset /srv/backup/radio",
    "restore autoradio.snapshot",
    "restore --from /srv/backup/radio --at 2027-01-05 --only show:Jazz --dry-run",
    "restore --from s3://radio/backup --credentials-file s3.key",
    "delete-expired",
    "erase-sessions",
    "raft recover",
    "cert show",
    "cert renew",
    "token create --ttl 10m",
    "token list",
    "token revoke 5f0c2a9e41b7d368",
    "cluster show",
    "cluster set domain radio.example.org",
    "cluster unset hold",
    "cluster secure",
    "user add anna --role operator --prefix /anna/",
    "user invite ben --role viewer",
    "user set-password anna",
    "user edit anna --prefix /anna/ --prefix /news.mp3",
    "user list",
    "user delete anna",
    "user reset-password anna",
    "auth enable",
    "auth disable",
    "audit --number 50",
    "version",
];

/// The clap command used for printing help.
pub(crate) fn command() -> Command {
    let mut all = Args::command();
    // Building propagates the global options to the subcommands, where they can then be hidden.
    all.build();
    all.mut_subcommands(|command| with_examples(command, ""))
}

fn with_examples(command: Command, parent: &str) -> Command {
    let words = format!("{parent}{} ", command.get_name());
    let mut help = command.get_after_help().map(|own| format!("{own}\n\n")).unwrap_or_default();
    if !help.contains("Example") {
        let examples = EXAMPLES.iter().filter(|example| format!("{example} ").starts_with(&words));
        help.extend(examples.map(|example| format!("Example: radioctl {example}\n")));
        help.push('\n');
    }
    command
        .after_help(help + "For global options, see radioctl --help")
        .mut_args(|option| if option.is_global_set() { option.hide(true) } else { option })
        .mut_subcommands(|child| with_examples(child, &words))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    fn check(parent: &mut Command) {
        for command in parent.get_subcommands_mut().filter(|it| it.get_name() != "help" && !it.is_hide_set()) {
            let help = command.render_long_help().to_string();
            assert!(help.contains("Example") && !help.contains("--cacert"), "add it to EXAMPLES:\n{help}");
            check(command);
        }
    }

    #[test]
    fn each_command_has_an_example_and_only_its_own_options() {
        check(&mut command());
        assert!(command().render_help().to_string().contains("--cacert"));
    }

    #[test]
    fn examples_parse() {
        for example in EXAMPLES {
            let is_quoted = [false, true].into_iter().cycle();
            let parts = example.split('\'').zip(is_quoted);
            let words = parts.flat_map(|(part, is_quoted)| part.split(move |c| c == ' ' && !is_quoted));
            let words = words.filter(|word| !word.is_empty()).take_while(|word| *word != ">");
            assert!(Args::try_parse_from(["radioctl"].into_iter().chain(words)).is_ok(), "{example}");
        }
    }
}
