//! Applies configuration that is written after installation, without a restart. Writing `/etc/default/etcd` starts the
//! cluster, and setting `DOMAIN=` gives the cluster its first domain. The two steps may happen in either order. This
//! module also reports mistakes in the configuration files.

use std::time::Duration;

use autoradio_machine::{Command, Compare, CompareResult, CompareTarget, Op, PutRequest, Setting, TxnRequest};
use autoradio_runtime::backoff::Backoff;
use autoradio_runtime::watched::WatchExt;
use autoradio_watchdog::notify;
use bytes::Bytes;
use tokio::{task::spawn_blocking, time::Instant};

use super::{mistakes::Mistakes, status::waiting};
use crate::{
    config::Layers,
    context::Context,
    daemon::{Daemon, SetupError, Start, StartError},
    restart::next_start::{self, Program},
};

/// How often the three configuration files are read. A change applies only after two identical reads, because a script
/// may write a file line by line.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum delay between retries.
const RETRY_MAX: Duration = Duration::from_secs(30);

/// What [`follow`] does with the files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// Only reports the mistakes in the files.
    Report,
    /// Reports the mistakes in the configuration files, starts the cluster and sets its initial domain.
    Apply,
}

/// Processes the files now and after every change.
pub(super) async fn follow(daemon: &Daemon, mode: Mode) {
    let (mut seen, mut due, mut mistakes) = (None, None, Mistakes::default());
    let mut backoff = Backoff::new(POLL_INTERVAL, RETRY_MAX);
    let (program, mut check_due) = (Program::running(), None);
    loop {
        let before = seen.clone().and_then(Result::ok);
        let now = spawn_blocking(|| Layers::read_again(before)).await.unwrap_or_else(|error| Err(error.to_string()));
        if seen.as_ref() != Some(&now) {
            let warnings = now.as_ref().map(|layers| layers.warnings.clone()).unwrap_or_default();
            if seen.is_some() {
                check_due = Some(Instant::now());
                tracing::info!("the configuration has changed; a cluster member applies it at its next start");
                warnings.iter().for_each(|warning| tracing::warn!("{}", warning.text));
            }
            mistakes.set(warnings.into_iter().filter(|it| it.is_mistake).map(|it| it.text).collect());
            (seen, due) = (Some(now), (mode == Mode::Apply).then(Instant::now));
            backoff.reset();
        } else if due.is_some_and(|at| at <= Instant::now()) {
            due = act(daemon, now).await.err().map(|reason| {
                tracing::warn!("{reason}");
                if daemon.watch_context().value().is_err() {
                    notify::status(&reason);
                }
                Instant::now() + backoff.next_delay()
            });
        }
        if check_due.is_some_and(|at| at <= Instant::now()) {
            // The cause of a failure may lie outside the files, such as in a port that is taken.
            check_due = (!check_next_start(daemon, &program).await).then(|| Instant::now() + RECHECK_INTERVAL);
        }
        let problems = daemon.watch_context().value().ok().map(|context| context.config_mistakes.clone());
        mistakes.show(problems.as_ref());
        autoradio_runtime::aligned::sleep(POLL_INTERVAL).await;
    }
}

/// Shows in the status why the next start would fail. Returns whether it would succeed.
async fn check_next_start(daemon: &Daemon, program: &Program) -> bool {
    let Ok(context) = daemon.watch_context().value() else { return true };
    let failure = next_start::failure(program, &context).await;
    context.restart.load.send_if_modified(|load| {
        if let Some(reason) = failure.as_ref().filter(|_| load.failure != failure) {
            tracing::warn!("the next start of the node would fail: {reason}");
        }
        std::mem::replace(&mut load.failure, failure.clone()) != failure
    });
    failure.is_none()
}

async fn act(daemon: &Daemon, layers: Result<Layers, String>) -> Result<(), String> {
    let layers = layers?;
    if let Ok(context) = daemon.watch_context().value() {
        return match layers.added("domain") {
            Some(domain) => {
                first_domain(&context, Setting::Domain.parse(domain).map_err(|error| error.to_string())?).await
            }
            None => Ok(()),
        };
    }
    if layers.added("initial-cluster").is_some() {
        daemon.reload_config().await?;
        match daemon.run_detached(|daemon| async move { daemon.start(Start::Existing).await }).await {
            Err(SetupError::Start(StartError::NotInitialised)) => {}
            started => return started.map(drop).map_err(|error| error.to_string()),
        }
    }
    let line = waiting(&daemon.config()).await;
    if daemon.watch_context().value().is_err() {
        notify::status(&line);
    }
    Ok(())
}

/// Sets the domain of a cluster that was created without one. A domain that an operator set or cleared is left alone.
async fn first_domain(context: &Context, domain: String) -> Result<(), String> {
    if context.raft.catalog().settings.get(&Setting::Domain).is_some_and(|kept| !kept.is_empty()) {
        return Ok(());
    }
    let key = Setting::Domain.key();
    let is = |target| Compare { key: key.clone(), range_end: Bytes::new(), result: CompareResult::Equal, target };
    let put = Op::Put(PutRequest { key: key.clone(), value: domain.into(), ..PutRequest::default() });
    let compare = vec![is(CompareTarget::Version(1)), is(CompareTarget::Value(Bytes::new()))];
    let done = context.raft.propose(Command::Txn(TxnRequest { compare, success: vec![put], failure: vec![] })).await;
    done.map_err(|error| format!("cannot set the cluster's domain yet: {error}"))?;
    let is_founded = context.raft.catalog().settings.contains_key(&Setting::Domain);
    is_founded
        .then_some(())
        .ok_or_else(|| "cannot set the cluster's domain yet: the cluster is still being created".into())
}
