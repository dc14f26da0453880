//! Rejects a global option that the command would ignore. No IO.

use crate::{
    args::{Args, Command},
    base::{output::Output, session::connect::Target},
};

const NEW_PASSWORD_HINT: &str = "to choose a new password, use --password-from FILE";

/// `target` is the node that the options and the environment select. `has_user` is whether either names a user.
pub(crate) fn check(args: &Args, target: &Target, has_user: bool) -> Result<(), String> {
    let node = [("--socket", args.socket.is_some()), ("--server", args.server.is_some())];
    let timeout = [("--timeout", args.timeout.is_some())];
    let login = [("--user", args.login.user.is_some()), ("--password-file", args.login.password_file.is_some())];
    let ca = [("--cacert", args.tls.cacert.is_some())];
    let identity = [("--cert", args.tls.cert.is_some()), ("--key", args.tls.key.is_some())];
    let reject =
        |options: &[&[(&str, bool)]], reason: &str| match options.concat().iter().find(|(_, is_given)| *is_given) {
            Some((name, _)) => Err(format!("{name} has no effect {reason}")),
            None => Ok(()),
        };
    if args.output == Output::Csv && !matches!(args.command, Command::History(_)) {
        return Err("only stats, history, spots, timeline and report support -o csv: use -o json".into());
    }
    match (&args.command, target) {
        (Command::Send(_), _) => {
            reject(&[&node], "with send; specify the cluster with --to HOST")?;
            reject(&[&timeout, &identity], "with send")
        }
        (Command::Version, _) if !args.names_node() => {
            reject(&[&timeout, &login, &ca, &identity], "with version, unless --server or --socket names a node")
        }
        (_, Target::Socket(_)) => {
            reject(&[&login[1..]], &format!("without --server, because it is for logging in; {NEW_PASSWORD_HINT}"))?;
            reject(&[&login, &ca, &identity], "without --server, because the admin socket needs no login")
        }
        (_, Target::Servers(servers, _)) => {
            if !has_user {
                reject(&[&login], &format!("without --user, because it is for logging in; {NEW_PASSWORD_HINT}"))?;
            }
            if servers.iter().any(|server| server.tls) {
                return Ok(());
            }
            reject(&[&ca, &identity], "without TLS; use --server https://HOST")
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::*;
    use crate::base::session::tls::TlsFiles;

    fn checked(line: &str) -> Result<(), String> {
        let args = Args::try_parse_from(line.split_whitespace()).map_err(|error| error.to_string())?;
        let files = TlsFiles { ca: args.tls.cacert.clone(), ..TlsFiles::default() };
        let target = Target::choose(args.socket.clone(), args.server.as_deref(), files, |_| None).unwrap();
        check(&args, &target, args.login.user.is_some())
    }

    #[test]
    fn every_global_option_is_used_or_rejected() {
        // Each command line, with the further options that it uses.
        let uses = [
            ("status", "socket server output timeout"),
            ("--server http://host1 status", "user output timeout"),
            ("--server http://host1 --user anna status", "password-file output timeout"),
            ("--server https://host1 status", "user cacert cert key output timeout"),
            ("send /live.mp3", "user password-file cacert output"),
            ("version", "socket server output"),
        ];
        let command = Args::command();
        for name in command.get_arguments().filter(|it| it.is_global_set()).filter_map(clap::Arg::get_long) {
            let value =
                [("output", "json"), ("timeout", "5s")].into_iter().find(|it| it.0 == name).map_or("x", |it| it.1);
            for (line, used) in uses.into_iter().filter(|(line, _)| !line.contains(&format!("--{name} "))) {
                let result = checked(&format!("radioctl --{name} {value} {line}"));
                assert_eq!(result.is_ok(), used.split(' ').any(|it| it == name), "--{name} with {line}: {result:?}");
                assert!(result.err().is_none_or(|error| error.contains(&format!("--{name}"))), "--{name} with {line}");
            }
        }
    }

    #[test]
    fn password_file_points_to_the_option_for_a_new_password() {
        assert!(checked("radioctl create-mount /a --password-file x").unwrap_err().contains("--password-from"));
    }
}
