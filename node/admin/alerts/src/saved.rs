//! The file in which a node keeps its ledger and its memory. With it, a restart of all nodes repeats no message.

use std::{io, path::PathBuf};

use autoradio_machine::ClusterId;
use autoradio_placement::reports::ledger::Ledger;
use autoradio_runtime::object_folder::ObjectFolder;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use crate::rules::Memory;

const FILE: &str = "alerts.json";

/// The file's content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Saved {
    /// The ids in the ledger mean nothing in another cluster.
    pub(crate) cluster: ClusterId,
    pub(crate) ledger: Ledger,
    pub(crate) memory: Memory,
}

impl Saved {
    pub(crate) async fn read(data_dir: PathBuf, cluster: ClusterId) -> io::Result<Self> {
        let empty = Self { cluster, ..Self::default() };
        match spawn_blocking(|| ObjectFolder(data_dir).get(FILE)).await? {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(empty),
            json => {
                Ok(Some(serde_json::from_slice::<Self>(&json?)?).filter(|it| it.cluster == cluster).unwrap_or(empty))
            }
        }
    }

    pub(crate) async fn write(self, data_dir: PathBuf) -> io::Result<()> {
        spawn_blocking(move || ObjectFolder(data_dir).put(FILE, &serde_json::to_vec(&self)?)).await?
    }
}
