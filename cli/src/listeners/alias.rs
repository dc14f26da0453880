//! The `alias` command, which manages the further addresses of mounts.

use autoradio_machine::alias::Kind;
use autoradio_proto::admin::{
    AliasInfo, AliasSettings, DeleteAliasesRequest, EditAliasRequest, ListAliasesRequest, PutAliasesRequest,
    aliases_client::AliasesClient,
};
use clap::{Args, Subcommand, builder::PossibleValuesParser};
use serde_json::{Value, json};

use super::render;
use crate::base::{
    error::{CliError, Effect},
    session::{Connection, Outcome, Session},
};

type Aliases = AliasesClient<Connection>;

#[derive(Debug, Subcommand)]
pub(crate) enum AliasCommand {
    /// Give a mount another address
    Add {
        /// A path, :PORT/PATH, or a whole URL. Every node opens the port. A final /* stands for all paths below
        address: String,
        #[command(flatten)]
        target: Target,
    },
    /// Give an alias another target
    Edit {
        /// The alias's address
        address: String,
        #[command(flatten)]
        target: Target,
        /// Also move the alias to this address
        #[arg(long, value_name = "ADDRESS")]
        move_to: Option<String>,
    },
    /// List the aliases, and those that do not work
    List {
        /// Only the aliases of this mount
        mount: Option<String>,
    },
    /// Delete aliases
    Delete {
        /// The aliases' addresses
        #[arg(required = true, value_name = "ADDRESS")]
        addresses: Vec<String>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Target {
    /// The mount to which the alias leads
    mount: String,
    /// The part of the mount to which it leads. A stream also takes sources and titles
    #[arg(long, default_value = "stream", value_parser = PossibleValuesParser::new(Kind::NAMES.map(|(_, name)| name)))]
    kind: String,
    /// The show, for the kinds feed and episodes
    #[arg(long, required_if_eq_any([("kind", "feed"), ("kind", "episodes")]))]
    show: Option<String>,
}

impl Target {
    fn at(&self, address: &str) -> AliasSettings {
        let (mount, kind, show) = (self.mount.clone(), self.kind.clone(), self.show.clone().unwrap_or_default());
        AliasSettings { address: address.to_owned(), mount, kind, show }
    }
}

impl Session {
    pub(crate) async fn alias(&self, command: &AliasCommand) -> Result<Outcome, CliError> {
        let list_json = |all: &[AliasInfo]| json!({"aliases": all.iter().map(alias_json).collect::<Vec<_>>()});
        match command {
            AliasCommand::Add { address, target } => {
                let request = PutAliasesRequest { aliases: vec![target.at(address)], ..PutAliasesRequest::default() };
                let call = async |mut aliases: Aliases| aliases.put_aliases(request).await;
                let mut reply = self.call("alias add", Effect::Changes, call).await?;
                let (alias, changed) = (reply.aliases.pop().unwrap_or_default(), reply.changed > 0);
                if !changed {
                    return Err(self.exists("alias add", &format!("the alias {}", alias.address)));
                }
                let to_text = || render::alias("Added", &alias);
                Ok(self.format_outcome(to_text, || json!({"alias": alias_json(&alias), "changed": changed})))
            }
            AliasCommand::Edit { address, target, move_to } => {
                let alias = Some(target.at(move_to.as_deref().unwrap_or_default()));
                let request = EditAliasRequest { address: address.clone(), alias };
                let call = async |mut aliases: Aliases| aliases.edit_alias(request).await;
                let alias = self.call("alias edit", Effect::Changes, call).await?;
                Ok(self.format_outcome(|| render::alias("Changed", &alias), || json!({"alias": alias_json(&alias)})))
            }
            AliasCommand::List { mount } => {
                let request = ListAliasesRequest { mount: mount.clone().unwrap_or_default() };
                let call = async |mut aliases: Aliases| aliases.list_aliases(request).await;
                let all = self.call("alias list", Effect::Reads, call).await?.aliases;
                Ok(self.format_outcome(|| render::aliases(&all, self.style), || list_json(&all)))
            }
            AliasCommand::Delete { addresses } => {
                let request = DeleteAliasesRequest { addresses: addresses.clone() };
                let call = async |mut aliases: Aliases| aliases.delete_aliases(request).await;
                let all = self.call("alias delete", Effect::Changes, call).await?.aliases;
                let to_text = || all.iter().map(|alias| render::alias("Deleted", alias)).collect();
                Ok(self.format_outcome(to_text, || list_json(&all)))
            }
        }
    }
}

fn alias_json(AliasInfo { address, mount, kind, show, problem }: &AliasInfo) -> Value {
    let [show, problem] = [show, problem].map(|text| Some(text).filter(|text| !text.is_empty()));
    json!({"address": address, "mount": mount, "kind": kind, "show": show, "problem": problem})
}
