//! Shows what else a change does, and asks before it is made.

use std::io::{self, IsTerminal};

use autoradio_proto::{
    admin::CheckDryRunRequest,
    consent::{Consent, Consequences},
};
use autoradio_text::sanitize;
use clap::{Arg, ArgAction, ArgMatches};
use serde_json::json;

use super::{
    confirm,
    error::{CliError, Effect},
    session::{Boxed, Ops, Outcome, Session},
};

const YES: &str = "yes";
/// The commands that have a dry run of their own call theirs `dry_run`.
pub(crate) const DRY_RUN: &str = "consequences";

/// The option `--yes`, for a command that asks only about consequences.
pub(crate) fn yes() -> Arg {
    Arg::new(YES).short('y').long("yes").action(ArgAction::SetTrue).help("Do not ask, whatever else the change does")
}

/// The option `--dry-run`. The command's first change must be a call that checks for consequences.
pub(crate) fn dry_run() -> Arg {
    let help = "Only show what else the change would do";
    Arg::new(DRY_RUN).long("dry-run").action(ArgAction::SetTrue).help(help)
}

/// Both options.
pub(crate) fn options() -> [Arg; 2] {
    [yes(), dry_run()]
}

/// Whether the innermost command of a line has this flag.
pub(crate) fn has_flag(mut line: &ArgMatches, id: &str) -> bool {
    while let Some((_, inner)) = line.subcommand() {
        line = inner;
    }
    line.ids().any(|own| own == id) && line.get_flag(id)
}

/// The consent that a command line gives.
pub(crate) fn of_line(line: &ArgMatches) -> Consent {
    if has_flag(line, DRY_RUN) {
        Consent::DryRun
    } else if has_flag(line, YES) {
        Consent::Yes
    } else if io::stdin().is_terminal() && io::stderr().is_terminal() {
        Consent::Ask
    } else {
        Consent::Unstated
    }
}

fn listing(consequences: &Consequences) -> String {
    consequences.sentences.iter().map(|sentence| format!("  {}\n", sanitize::line(sentence))).collect()
}

impl CliError {
    /// The consequences for which a node has rejected a change.
    pub(crate) fn consequences(&self) -> Option<Consequences> {
        if let Self::Rejected { status, .. } = self { Consequences::of_status(status) } else { None }
    }
}

impl Session {
    pub(crate) fn with_consent(&self, consent: Consent) -> Self {
        Self { consent, ..self.clone() }
    }

    /// Whether a command must ask its own question.
    pub(crate) fn must_ask(&self) -> bool {
        !matches!(self.consent, Consent::Yes | Consent::DryRun)
    }

    /// Whether a person can answer a question that a script is spared.
    pub(crate) fn can_ask(&self) -> bool {
        self.consent == Consent::Ask
    }

    /// Fails if the node would make a change in spite of [`Consent::DryRun`].
    pub(crate) async fn check_dry_run(&self) -> Result<(), CliError> {
        self.check_node_is_recent("the dry run").await
    }

    /// Fails if the node runs a version before 1.2, which would ignore a part of the request.
    pub(crate) async fn check_node_is_recent(&self, what: &str) -> Result<(), CliError> {
        let call = async |mut ops: Ops| ops.check_dry_run(CheckDryRunRequest {}).await;
        self.call(what, Effect::Reads, call).await.map(drop)
    }

    /// Runs a command. If the node wants a confirmation, it asks and runs the command again.
    pub(crate) async fn run_with_consent<'a>(
        &self,
        has_purge: bool,
        run: impl Fn(Self) -> Boxed<'a, Result<Outcome, CliError>>,
    ) -> Result<Outcome, CliError> {
        if self.consent == Consent::DryRun {
            self.check_dry_run().await?;
        }
        let result = run(self.clone()).await;
        let Err(error @ CliError::Rejected { what, .. }) = &result else { return result };
        let Some(mut consequences) = error.consequences() else { return result };
        if self.consent == Consent::DryRun {
            if has_purge {
                consequences.sentences.insert(0, "What is deleted is lost for good.".into());
                consequences.is_grave = true;
            }
            let to_text = || match listing(&consequences) {
                listed if listed.is_empty() => "The change has no further consequences. Nothing was changed.\n".into(),
                listed => format!("The change has these consequences:\n{listed}Nothing was changed.\n"),
            };
            let to_json =
                || json!({"dry_run": true, "consequences": consequences.sentences, "needs_yes": consequences.is_grave});
            return Ok(self.format_outcome(to_text, to_json));
        }
        let question = format!("This has consequences:\n{}Make the change?", listing(&consequences));
        confirm::ask(what.clone(), &question, false).map_err(|error| match error {
            CliError::ConfirmationRequired(what) => {
                CliError::HasConsequences { what, listed: sanitize::line(&consequences.sentences.join(" ")) }
            }
            other => other,
        })?;
        run(self.with_consent(Consent::Yes)).await
    }
}
