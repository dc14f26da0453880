//! Makes the writes of a restore with its caller's permissions.

use std::sync::Arc;

use autoradio_backup::RestoreWriter;
use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Command, Machine, Response};
use autoradio_proto::admin::PutFileRequest;
use tonic::Status;

use crate::{
    error::{from_raft, from_refusal},
    files,
};

struct CallerWriter {
    raft: RaftHandle,
    caller: Requester,
}

pub(crate) fn restore_writer(raft: &RaftHandle, caller: &Requester) -> Arc<dyn RestoreWriter> {
    Arc::new(CallerWriter { raft: raft.clone(), caller: caller.clone() })
}

#[tonic::async_trait]
impl RestoreWriter for CallerWriter {
    async fn propose(&self, command: Command) -> Result<Response, Status> {
        let proposed = self.raft.propose_as(&self.caller, command).await;
        Ok(proposed.map_err(|error| from_raft(&error))?.response)
    }

    fn apply_to_copy(&self, copy: &mut Machine, command: &Command) -> Result<Response, Status> {
        let permitted = copy.identify(&self.caller.credentials).and_then(|who| {
            copy.permit_command(&who, command)?;
            copy.permit_mount_changes(&who, command)?;
            copy.check_values(command)
        });
        permitted.and_then(|()| copy.apply(0, command).result).map_err(|refusal| from_refusal(&refusal))
    }

    async fn put_file(&self, request: PutFileRequest) -> Result<u64, Status> {
        files::put(&self.raft, &self.caller, request).await
    }
}
