//! Lets the administration API restore a backup into the daemon, or recover the daemon's cluster.

use std::path::PathBuf;

use autoradio_admin::{NewCluster, Recovery};
use autoradio_machine::{Command, Machine};
use autoradio_proto::failure;
use tonic::Status;

use super::{Daemon, SetupError, StartError};

pub(super) struct RecoveryHandle(pub(super) Daemon);

#[tonic::async_trait]
impl Recovery for RecoveryHandle {
    fn check_no_node(&self) -> Result<(), Status> {
        let Ok(context) = self.0.node_state() else { return Ok(()) };
        Err(status(&StartError::AlreadyMember { cluster_id: context.raft.cluster_id() }.into()))
    }

    async fn restore(&self, state: Machine) -> Result<NewCluster, Status> {
        let restored = self.0.run_detached(move |daemon| async move { daemon.restore(state).await });
        restored.await.map_err(|error| status(&error))
    }

    async fn recover(&self, gaps: Vec<Command>) -> Result<(NewCluster, PathBuf), Status> {
        self.0.run_detached(|daemon| async move { daemon.recover(gaps).await }).await.map_err(|error| status(&error))
    }
}

fn status(error: &SetupError) -> Status {
    match error {
        SetupError::NotSettled { .. } => Status::deadline_exceeded(error.to_string()),
        SetupError::Made(error) => failure::after("the new cluster is stored", &Status::unknown(error.to_string())),
        SetupError::Start(_) => Status::failed_precondition(error.to_string()),
    }
}
