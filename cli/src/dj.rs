//! Who may send to a mount besides its own user, and the source that is on air.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use autoradio_proto::admin::{
    CreateDjRequest, DeleteDjRequest, DjInfo, KickSourceRequest, ListDjsRequest, TakeOverRequest,
};
use clap::Subcommand;
use serde::Serialize;

use crate::{
    command::{Admin, Outcome, Session},
    duration,
    error::{CliError, Effect},
    json, render, sanitize,
};

/// What to do with djs.
#[derive(Debug, Subcommand)]
pub(crate) enum DjCommand {
    /// Let somebody send to a mount under a name of his own; prints his password, this once
    #[command(after_help = "Example: radioctl dj create /live.ogg anna --priority 10 --until 2027-01-01T00:00Z")]
    Create {
        /// The mount's path
        mount: String,
        /// The name that his encoder gives
        name: String,
        /// Who has a higher one takes the mount over, and gives it back at his end; that of the mount's own user is 0
        #[arg(long, value_name = "-100..100", default_value_t, allow_hyphen_values = true)]
        priority: i32,
        /// From when on he may send: 2026-12-31T22:00Z, or 2h from now
        #[arg(long, value_name = "TIME", value_parser = parse_time)]
        from: Option<u64>,
        /// Until when; he is cut off then
        #[arg(long, value_name = "TIME", value_parser = parse_time)]
        until: Option<u64>,
    },
    /// List who may send to a mount
    List {
        /// The mount's path
        mount: String,
    },
    /// Let somebody send no more; he is cut off at once, on all nodes
    Delete {
        /// The mount's path
        mount: String,
        /// His name
        name: String,
        /// Do not ask
        #[arg(short, long)]
        yes: bool,
    },
}

/// What to do with a source.
#[derive(Debug, Subcommand)]
pub(crate) enum SourceCommand {
    /// Give the mount to somebody, whatever the priorities are; who is on air waits in his connection, and gets it back
    #[command(after_help = "Example: radioctl source takeover /live.ogg anna")]
    Takeover {
        /// The mount's path
        mount: String,
        /// A dj, or the mount's own user
        name: String,
    },
    /// End the source that is on air; its encoder may come back
    Kick {
        /// The mount's path
        mount: String,
        /// Do not ask
        #[arg(short, long)]
        yes: bool,
    },
}

/// A time in milliseconds since 1970, from one of the calendar or from how far it is from now.
fn parse_time(text: &str) -> Result<u64, String> {
    let beyond = "it is beyond all calendars".to_owned();
    if let Ok(time) = text.parse::<jiff::Timestamp>() {
        return u64::try_from(time.as_millisecond()).map_err(|_| beyond);
    }
    let left = duration::parse(text).map_err(|_| "give a time such as 2026-12-31T22:00Z, or 2h from now".to_owned())?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
    u64::try_from((now + left).as_millis()).map_err(|_| beyond)
}

/// A dj, as JSON has it.
#[derive(Debug, Serialize)]
struct Dj {
    name: String,
    priority: i32,
    /// Milliseconds since 1970.
    from_ms: Option<u64>,
    until_ms: Option<u64>,
    on_air: bool,
    /// A new password, this once.
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<String>,
}

impl Dj {
    fn new(info: DjInfo, password: Option<String>) -> Self {
        let DjInfo { name, priority, from_ms, until_ms, on_air } = info;
        Self { name, priority, from_ms, until_ms, on_air, password }
    }
}

#[derive(Debug, Serialize)]
struct OneDj {
    dj: Dj,
}

#[derive(Debug, Serialize)]
struct Djs {
    djs: Vec<Dj>,
}

#[derive(Debug, Serialize)]
struct Kicked<'a> {
    kicked: &'a str,
}

impl Session {
    pub(crate) async fn dj(&self, command: &DjCommand) -> Result<Outcome, CliError> {
        match command {
            DjCommand::Create { mount, name, priority, from, until } => {
                let (name, priority) = (name.clone(), *priority);
                let dj = DjInfo { name, priority, from_ms: *from, until_ms: *until, on_air: false };
                self.create_dj(mount, dj).await
            }
            DjCommand::List { mount } => {
                let request = ListDjsRequest { mount: mount.clone() };
                let ask = async |mut admin: Admin| admin.list_djs(request).await;
                let djs = self.ask(&format!("dj list {mount}"), Effect::Reads, ask).await?.djs;
                let listed = || Djs { djs: djs.iter().cloned().map(|dj| Dj::new(dj, None)).collect() };
                Ok(self.done(|| render::djs(mount, &djs, self.look), listed))
            }
            DjCommand::Delete { mount, name, .. } => {
                let request = DeleteDjRequest { mount: mount.clone(), name: name.clone() };
                let ask = async |mut admin: Admin| admin.delete_dj(request).await;
                self.ask(&format!("dj delete {mount} {name}"), Effect::Changes, ask).await?;
                let said = || format!("{} may send to {} no more.\n", sanitize::line(name), sanitize::line(mount));
                Ok(self.done(said, || json::Deleted { deleted: name.into() }))
            }
        }
    }

    async fn create_dj(&self, mount: &str, dj: DjInfo) -> Result<Outcome, CliError> {
        let what = format!("dj create {mount} {}", dj.name);
        let request = CreateDjRequest { mount: mount.into(), dj: Some(dj) };
        let ask = async |mut admin: Admin| admin.create_dj(request).await;
        let reply = self.ask(&what, Effect::Changes, ask).await?;
        let lacks = |lacks| CliError::Incomplete { what: what.clone(), lacks };
        let (dj, mount) = (reply.dj.ok_or_else(|| lacks("the dj"))?, reply.mount.ok_or_else(|| lacks("the mount"))?);
        let written = || OneDj { dj: Dj::new(dj.clone(), Some(reply.password.clone())) };
        Ok(self.done(|| render::new_dj(&mount, &dj, &reply.password), written))
    }

    pub(crate) async fn source(&self, command: &SourceCommand) -> Result<Outcome, CliError> {
        match command {
            SourceCommand::Takeover { mount, name } => self.take_over(mount, name).await,
            SourceCommand::Kick { mount, .. } => self.kick(mount).await,
        }
    }

    async fn take_over(&self, mount: &str, user: &str) -> Result<Outcome, CliError> {
        let ask =
            async |mut admin: Admin| admin.take_over(TakeOverRequest { mount: mount.into(), user: user.into() }).await;
        let open_ms = self.ask(&format!("source takeover {mount} {user}"), Effect::Changes, ask).await?.open_ms;
        let (path, who, open) =
            (sanitize::line(mount), sanitize::line(user), duration::show(Duration::from_millis(open_ms)));
        let said = || format!("{path} goes to {who}: now if that encoder waits, else when it comes within {open}.\n");
        Ok(self.done(said, || serde_json::json!({"takeover": user, "open_ms": open_ms})))
    }

    async fn kick(&self, mount: &str) -> Result<Outcome, CliError> {
        let request = KickSourceRequest { mount: mount.into() };
        let ask = async |mut admin: Admin| admin.kick_source(request).await;
        let source = self.ask(&format!("source kick {mount}"), Effect::Changes, ask).await?.source;
        let said = || format!("The source of {} is cut off: {}.\n", sanitize::line(mount), sanitize::line(&source));
        Ok(self.done(said, || Kicked { kicked: &source }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_of_the_calendar_or_from_now() {
        assert_eq!(parse_time("2026-11-28T19:00:30Z"), Ok(1_795_892_430_000));
        let (now, later) = (parse_time("0s").unwrap(), parse_time("2h").unwrap());
        assert!((7_199_000..7_260_000).contains(&(later - now)));
        assert!(parse_time("tomorrow").is_err());
    }
}
