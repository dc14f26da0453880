//! Keeps other accounts from reading a file to which the shell has redirected a secret (invariant 10).

use std::{
    fs::{File, Permissions},
    io,
    os::{fd::AsFd, unix::fs::PermissionsExt},
};

use clap::{ArgMatches, parser::ValueSource};

use crate::base::error::CliError;

/// The commands that can print a password, a token, a key or a link that admits its holder.
const WITH_SECRETS: [&str; 20] = [
    "api-token create",
    "apply",
    "backup",
    "console",
    "create-mount",
    "create-transcoding-mount",
    "dj create",
    "dj invite",
    "dj reset-password",
    "hook add",
    "import",
    "link",
    "link-secret replace",
    "link-secret show",
    "listener add",
    "reset-password",
    "token create",
    "user add",
    "user invite",
    "user reset-password",
];

/// Stands for a password that the caller gave, and so must not reach a log.
pub(crate) const GIVEN: &str = "YOUR-PASSWORD";

/// The password of a reply, which has none unless it was generated.
pub(crate) fn generated(password: &str) -> Option<String> {
    (!password.is_empty()).then(|| password.to_owned())
}

/// The password of a reply, for text output.
pub(crate) fn shown(password: &str) -> &str {
    if password.is_empty() { GIVEN } else { password }
}

/// Gives standard output mode 600 if it is a file, and the command can print a secret.
pub(crate) fn protect_output(line: &ArgMatches) -> Result<(), CliError> {
    let words = std::iter::successors(line.subcommand(), |(_, inner)| inner.subcommand());
    let (words, options): (Vec<_>, Vec<_>) = words.unzip();
    let command = words.join(" ");
    let is_given = |id: &str| {
        let has_it =
            |it: &ArgMatches| it.ids().any(|own| own == id) && it.value_source(id) == Some(ValueSource::CommandLine);
        options.last().is_some_and(|it| has_it(it))
    };
    if !WITH_SECRETS.contains(&command.as_str())
        || ["dry_run", crate::base::consent::DRY_RUN].into_iter().any(is_given)
        || (command == "backup" && is_given("to"))
    {
        return Ok(());
    }
    let file = File::from(io::stdout().as_fd().try_clone_to_owned().map_err(CliError::Output)?);
    let metadata = file.metadata().map_err(CliError::Output)?;
    if !metadata.is_file() || metadata.permissions().mode() & 0o077 == 0 {
        return Ok(());
    }
    file.set_permissions(Permissions::from_mode(0o600)).map_err(|error| {
        CliError::Usage(format!(
            "{command} prints a secret, but other accounts can read the file that it is redirected to ({error}); use a \
             file of your own"
        ))
    })
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn listed_commands_exist() {
        let all = crate::args::Args::command();
        for name in WITH_SECRETS {
            let command = name.split(' ').try_fold(&all, |command, word| command.find_subcommand(word));
            assert!(command.is_some_and(|command| !command.is_subcommand_required_set()), "{name}");
        }
    }
}
