//! The description of one run of a backup. It names the chunks of the replicated store's snapshot.

use std::collections::BTreeMap;

use autoradio_files::{DataError, ObjectStore, data::Gap};
use autoradio_machine::{Catalog, Machine, hex_id};
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub(crate) const FOLDER: &str = "runs";
pub(crate) const CHUNKS: &str = "configuration";
const VERSION: u32 = 1;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Manifest {
    version: u32,
    /// When the run began, in milliseconds since 1970.
    pub time_ms: u64,
    /// If a node was unreachable, when it was last seen. The run may lack that node's later data.
    pub unreachable_ms: Option<u64>,
    /// The data that the cluster was known to lack, by id.
    pub gaps: BTreeMap<String, Gap>,
    /// The ids of the cluster's members.
    members: Vec<String>,
    /// The SHA-256 of each chunk of the snapshot, in order.
    pub chunks: Vec<String>,
    /// The kinds of data that the run had to save. A later release may know more of them.
    #[serde(default = "first_datasets")]
    pub datasets: Vec<String>,
    /// For each kind of data that the run saved completely, the number of its objects in the backup.
    pub complete: BTreeMap<String, u64>,
    /// Whether the run has reached its end. Read it through [`Self::has_ended`].
    pub is_finished: bool,
    /// The SHA-256 of the chunk that lists the audio which the snapshot refers to. The next run adds it to the
    /// manifests of earlier releases.
    pub audio: Option<String>,
    /// The number of tracks in the snapshot.
    pub tracks: Option<u64>,
}

/// The kinds of data of a manifest that does not list them.
fn first_datasets() -> Vec<String> {
    vec!["history".into(), "recordings".into()]
}

pub(crate) fn digest(data: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(data))
}

pub(crate) fn chunk_key(digest: &str) -> String {
    format!("{CHUNKS}/{digest}")
}

/// Runs are numbered, because a clock can be wrong.
pub(crate) fn key(number: u64) -> String {
    format!("{FOLDER}/{number:08}.json")
}

/// The numbers of a backup's runs, oldest first.
pub(crate) async fn numbers(store: &dyn ObjectStore) -> Result<Vec<u64>, DataError> {
    let names = store.list(FOLDER).await?;
    let number = |name: &str| name.strip_suffix(".json")?.parse::<u32>().ok().map(u64::from);
    let mut numbers: Vec<_> = names.iter().filter_map(|(name, _)| number(name)).collect();
    numbers.sort_unstable();
    Ok(numbers)
}

impl Manifest {
    pub(crate) fn new(machine: &Machine, time_ms: u64) -> Self {
        let members = machine.catalog().members.keys().copied().map(hex_id).collect();
        Self { version: VERSION, time_ms, members, ..Self::default() }
    }

    /// Returns `None` if the manifest is damaged.
    pub(crate) async fn read(store: &dyn ObjectStore, number: u64) -> Result<Option<Self>, DataError> {
        match serde_json::from_slice::<Self>(&store.get(&key(number)).await?).ok() {
            Some(Self { version, .. }) if version > VERSION => Err(DataError::Store(format!(
                "the backup has format version {version}, which this release cannot read; upgrade this node"
            ))),
            manifest => Ok(manifest.filter(|manifest| manifest.version == VERSION)),
        }
    }

    pub(crate) async fn write(&self, store: &dyn ObjectStore, number: u64) -> Result<(), DataError> {
        store.put(&key(number), serde_json::to_vec_pretty(self).expect("plain data always serializes").into()).await
    }

    /// Earlier releases wrote `complete` at the end, and had no `is_finished`.
    pub(crate) fn has_ended(&self) -> bool {
        self.is_finished || !self.complete.is_empty()
    }

    /// The digests of all chunks that the run needs.
    pub(crate) fn digests(&self) -> impl Iterator<Item = &String> {
        self.chunks.iter().chain(&self.audio)
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.unreachable_ms.is_none() && self.datasets.iter().all(|name| self.complete.contains_key(name))
    }

    /// The time up to which the run has all data of the kinds that it saved completely.
    pub(crate) fn saved_ms(&self) -> u64 {
        self.unreachable_ms.unwrap_or(self.time_ms)
    }

    /// Whether a cluster made this run itself. A restore gives every member a new id.
    pub(crate) fn is_by(&self, catalog: &Catalog) -> bool {
        catalog.members.keys().any(|member| self.members.contains(&hex_id(*member)))
    }

    /// Whether a cluster made this run, or was restored or recovered from the cluster that did.
    pub(crate) fn belongs_to(&self, machine: &Machine) -> bool {
        let known = machine.catalog().members.keys().copied().chain(machine.removed()).map(hex_id).collect::<Vec<_>>();
        self.members.iter().any(|member| known.contains(member))
    }
}
