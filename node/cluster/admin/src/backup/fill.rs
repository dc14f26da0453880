//! Adds the parts of a backup's configuration that a running cluster lacks. It changes nothing that the cluster has, and
//! brings back no user, token or ban, which somebody may have revoked.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_files::data::Transferred;
use autoradio_machine::{
    ALERTS_KEY, Command, HOOKS_KEY, LINK_KEY, ListWrite, Machine, MountName, Op, PutRequest, RangeRequest,
    Reassignment, Setting, TxnRequest, dns,
};
use autoradio_proto::admin::PutFileRequest;
use bytes::Bytes;
use tonic::Status;

use crate::{Context, cluster_settings::shown, error::from_raft, files, library, mounts};

/// The key by which the history recognizes returning listeners.
const HISTORY_SECRET_KEY: &str = "autoradio/jobs/history/secret";
/// These settings delete data, write to another cluster's places, or weaken logins, so they need a decision.
const MANUAL_SETTINGS: [Setting; 5] = [
    Setting::HistoryRetention,
    Setting::HistoryTotalsRetention,
    Setting::Archive,
    Setting::Backup,
    Setting::InsecureLogins,
];

pub(super) async fn run(context: &Context, asker: &Requester, saved: Machine) -> Result<Transferred, Status> {
    let (raft, mut result) = (&context.raft, Transferred::default());
    let (running, catalog) = (mounts::current(raft).await?, saved.catalog());
    let mut note = |what: String, outcome: Result<Option<usize>, Status>| match outcome {
        Ok(Some(bytes)) => {
            result.count(bytes as u64);
            result.note(format!("restored {what}"));
        }
        Ok(None) => {}
        Err(status) => result.problem(format!("cannot restore {what}: {}", status.message())),
    };
    let stored = |setting: &Setting| catalog.settings.get(setting).filter(|value| !value.is_empty());
    let describe = |setting: &Setting| Some(format!("the setting {setting} {}", shown(*setting, stored(setting)?)));
    let (manual, automatic): (Vec<_>, Vec<_>) = Setting::ALL
        .into_iter()
        .filter(|setting| !running.settings.contains_key(setting))
        .partition(|setting| MANUAL_SETTINGS.contains(setting) || raft.configured_settings().contains_key(setting));
    let settings = automatic.iter().filter_map(|setting| Some((describe(setting)?, setting.key())));
    let records = catalog
        .dns_records
        .keys()
        .map(|name| (format!("the DNS name {name}"), format!("{}{name}", dns::PREFIX).into()));
    let others = [
        ("the alerts", ALERTS_KEY),
        ("the webhooks", HOOKS_KEY),
        ("the link secret", LINK_KEY),
        ("the history's key", HISTORY_SECRET_KEY),
    ];
    let keys: Vec<_> = settings.chain(records).chain(others.map(|(what, key)| (what.into(), key.into()))).collect();
    for (what, key) in keys {
        note(what, copy_key(raft, asker, &saved, key).await);
    }
    for (name, file) in saved.files() {
        if raft.read(|machine| machine.file(&name)).is_none() {
            let upload = async {
                let mut request =
                    PutFileRequest { name: name.to_string(), total_bytes: file.bytes as u64, ..Default::default() };
                for chunk in saved.file_chunks(file).ok_or_else(|| Status::data_loss("a part of it is missing"))? {
                    request.data = chunk.load()?;
                    request.upload = files::put(raft, asker, request.clone()).await?;
                    request.offset_bytes += request.data.len() as u64;
                }
                Ok(Some(file.bytes))
            };
            note(format!("the file {name}"), upload.await);
        }
    }
    match library::restore(raft, asker, &catalog.library).await {
        Ok((0, 0)) => {}
        Ok((tracks, playlists)) => note(format!("{tracks} tracks and {playlists} playlists"), Ok(Some(0))),
        Err(status) => note("the library".into(), Err(status)),
    }
    let lacking: Vec<_> = catalog.mounts.keys().filter(|name| !running.mounts.contains_key(*name)).collect();
    for name in lacking {
        note(format!("the mount {name}"), copy_mount(raft, asker, &saved, name).await);
    }
    for what in manual.iter().filter_map(describe) {
        result.note(format!("left out {what}; apply it with radioctl cluster set if you want it"));
    }
    Ok(result)
}

/// Returns the size of the value, or `None` if the cluster has the key or the backup lacks it.
async fn copy_key(raft: &RaftHandle, asker: &Requester, saved: &Machine, key: Bytes) -> Result<Option<usize>, Status> {
    let request = RangeRequest { key: key.clone(), ..RangeRequest::default() };
    let value = |machine: &Machine| machine.range(&request).ok()?.kvs.pop().map(|pair| pair.value);
    let Some(value) = value(saved).filter(|saved| !saved.is_empty() && raft.read(value).is_none()) else {
        return Ok(None);
    };
    let (bytes, compare) = (value.len(), vec![mounts::unchanged_since(key.clone(), 0)]);
    let txn = TxnRequest {
        compare,
        success: vec![Op::Put(PutRequest { key, value, ..PutRequest::default() })],
        failure: vec![],
    };
    Ok(mounts::transact(raft, asker, txn).await?.then_some(bytes))
}

/// Creates a mount with its listener accounts, and gives it the recordings and shows that it had.
async fn copy_mount(
    raft: &RaftHandle,
    asker: &Requester,
    saved: &Machine,
    mount: &MountName,
) -> Result<Option<usize>, Status> {
    let Some(bytes) = copy_key(raft, asker, saved, mount.key()).await? else { return Ok(None) };
    let (catalog, mut commands) = (saved.catalog(), Vec::new());
    if let Some(identity) = catalog.identity(mount) {
        let djs = catalog.mounts.get(mount).into_iter().flat_map(|settings| settings.djs.keys());
        let djs = djs.filter_map(|dj| Some((Some(dj.clone()), catalog.dj_id(mount, dj)?)));
        let reassign = |(dj, id)| Command::Reassign(Reassignment { mount: mount.clone(), dj, id, undo: false });
        commands.extend([(None, identity.own.id)].into_iter().chain(djs).map(reassign));
    }
    let accounts: Vec<_> =
        catalog.accounts.get(mount).into_iter().flatten().map(|(name, it)| (&name[..], Some(&**it))).collect();
    let revision = mounts::current(raft).await?.revision;
    for chunk in accounts.chunks(ListWrite::ENTRIES_MAX) {
        commands.push(Command::List(ListWrite::accounts(mount, revision, chunk.iter().copied())));
    }
    for command in commands {
        raft.propose_as(asker, command).await.map_err(|error| from_raft(&error))?;
    }
    Ok(Some(bytes))
}
