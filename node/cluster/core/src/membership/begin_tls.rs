//! Starts the migration of a plaintext cluster to TLS. `certificate_renewal` performs the remaining steps.

use autoradio_machine::{Command, TlsChange, TrustCommand};

use super::certificate_renewal::StepError;
use crate::{
    raft::RaftHandle,
    trust::{Authority, CERTIFICATE_LIFETIME, Credentials, TrustError, generate_key},
};

/// Creates a CA and records it in the Raft log, unless the recorded migration differs from `replaced`.
///
/// The node installs its certificate only afterwards. With that of a CA that was never recorded, it could not reach the
/// other members.
pub(super) async fn begin_tls(raft: &RaftHandle, replaced: Option<&TlsChange>) -> Result<(), StepError> {
    let keyring = raft.peers().keyring();
    let now_s = keyring.time().agreed_s().await?;
    raft.barrier().await?;
    if raft.read(|machine| machine.trust().change.as_ref() != replaced) {
        return Ok(());
    }
    let authority = Authority::create(raft.cluster_id())?;
    let key = generate_key().map_err(TrustError::crypto("generating this node's key"))?;
    let issued = authority.issue(keyring.name(), key.public_key_raw(), now_s, CERTIFICATE_LIFETIME)?;
    let credentials = Credentials::new(&key, issued, authority.certificate().clone())?;
    let begin = Command::Trust(TrustCommand::BeginTls { ca: credentials.ca().to_vec().into(), holder: raft.node_id() });
    if replaced.is_some_and(|change| change.holder == raft.node_id()) {
        raft.propose(begin).await?;
    } else {
        // A forwarded proposal could replace the CA of the next leader.
        raft.propose_as_leader(begin).await?;
    }
    let installed = keyring.run_blocking(move |keyring| {
        keyring.install(credentials)?;
        keyring.install_authority(authority)
    });
    Ok(installed.await?)
}
