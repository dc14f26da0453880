//! Arranges the help: groups of commands, headings for options, and examples.

mod examples;
mod headings;
mod overview;

use clap::{Command, CommandFactory};

use self::examples::EXAMPLES;
use crate::args::Args;

/// The clap command used for printing help.
pub(crate) fn command() -> Command {
    let mut all = Args::command();
    // Building propagates the global options to the subcommands, where they can then be hidden.
    all.build();
    let overview = overview::text(&all);
    all.override_help(overview).mut_subcommands(|command| with_examples(command, ""))
}

fn with_examples(command: Command, parent: &str) -> Command {
    let words = format!("{parent}{} ", command.get_name());
    let mut help = command.get_after_help().map(|own| format!("{own}\n\n")).unwrap_or_default();
    if !help.contains("Example") {
        let examples = EXAMPLES.iter().filter(|example| format!("{example} ").starts_with(&words));
        help.extend(examples.map(|example| format!("Example: radioctl {example}\n")));
        help.push('\n');
    }
    headings::add(command, words.trim_end())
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
