//! Starts the migration of a plaintext cluster to TLS. `certificate_renewal` performs the remaining steps.

use autoradio_machine::{Command, TrustCommand};
use futures_util::future::BoxFuture;
use tonic::Status;

use super::{certificates::time_s, join::unavailable};
use crate::{
    caller::Requester,
    raft::RaftHandle,
    trust::{Authority, CERTIFICATE_LIFETIME, Credentials, PeerName, TlsMode, TrustError},
};

/// Creates a CA, issues this node's certificate and records the start of the migration in the Raft log. Does nothing if
/// the cluster uses TLS or is already migrating.
///
/// # Errors
/// Fails if the proposal is not committed or the keys cannot be written to disk.
pub fn begin_tls<'a>(raft: &'a RaftHandle, requester: &'a Requester) -> BoxFuture<'a, Result<(), Status>> {
    Box::pin(async move {
        let keyring = raft.peers().keyring();
        if keyring.tls_mode() == TlsMode::Tls || raft.read(|machine| machine.trust().change.is_some()) {
            return Ok(());
        }
        let failed = |error: TrustError| Status::internal(error.to_string());
        // Reuse the CA of an earlier attempt that failed to commit for lack of a majority.
        let ca = match keyring.authority() {
            Some(authority) => authority.certificate().clone(),
            None => {
                let now_s = time_s(raft).await?;
                let authority = Authority::create(raft.cluster_id()).map_err(failed)?;
                let name = PeerName { cluster_id: raft.cluster_id(), node_id: raft.node_id() };
                let key = crate::trust::generate_key().map_err(|error| Status::internal(error.to_string()))?;
                let issued =
                    authority.issue(name, key.public_key_raw(), now_s, CERTIFICATE_LIFETIME).map_err(failed)?;
                let ca = authority.certificate().clone();
                let credentials = Credentials::new(&key, issued, ca.clone()).map_err(failed)?;
                let installed = keyring.run_blocking(move |keyring| {
                    keyring.install(credentials)?;
                    keyring.install_authority(authority)
                });
                installed.await.map_err(failed)?;
                ca
            }
        };
        let begin = TrustCommand::BeginTls { ca: ca.to_vec().into(), holder: raft.node_id() };
        raft.propose_as(requester, Command::Trust(begin)).await.map_err(|error| unavailable(&error))?;
        tracing::info!("started migrating the cluster to TLS");
        Ok(())
    })
}
