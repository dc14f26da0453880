//! Stores the ACME account and the certificate as JSON, encrypted with the cluster's sealing key and encoded in base64.

use std::path::Path;

use autoradio_cluster::{
    membership,
    raft::RaftHandle,
    tls::CertificateBundle,
    trust::{SealingKey, TlsMode},
};
use autoradio_machine::{Command, DeleteRequest, KeyValue, PutRequest, RangeRequest};
use bytes::Bytes;
use data_encoding::BASE64;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::error::Error;

pub(crate) const ACCOUNT_KEY: &str = "autoradio/jobs/acme/account";
pub(crate) const CERTIFICATE_KEY: &str = "autoradio/jobs/acme/certificate";

/// The value stored under [`CERTIFICATE_KEY`].
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredCertificate {
    pub(crate) domain: String,
    pub(crate) directory: String,
    pub(crate) chain_pem: String,
    pub(crate) key_pem: String,
}

impl StoredCertificate {
    pub(crate) fn certified(&self) -> Result<CertificateBundle, Error> {
        let from = Path::new(CERTIFICATE_KEY);
        Ok(CertificateBundle::from_pem((self.chain_pem.as_bytes(), from), (self.key_pem.as_bytes(), from))?)
    }
}

/// Reads and writes encrypted values in the store.
pub(crate) struct Secrets<'a> {
    raft: &'a RaftHandle,
    key: SealingKey,
}

impl<'a> Secrets<'a> {
    pub(crate) async fn open(raft: &'a RaftHandle) -> Result<Self, Error> {
        if raft.peers().keyring().tls_mode() == TlsMode::Plain {
            return Err(Error::NoPeerTls);
        }
        Ok(Self { raft, key: membership::sealing_key(raft).await? })
    }

    /// Reads and decrypts a stored value. Returns `None` if the value is missing or was encrypted by another cluster,
    /// as happens after a restore.
    pub(crate) fn get<T: DeserializeOwned>(&self, name: &'static str) -> Option<T> {
        serde_json::from_slice(&self.key.open(name, &BASE64.decode(&get(self.raft, name)?).ok()?)?).ok()
    }

    pub(crate) async fn put(&self, name: &'static str, value: &impl Serialize) -> Result<(), Error> {
        put(self.raft, name, BASE64.encode(&self.key.seal(name, serde_json::to_vec(value)?)?)).await
    }
}

pub(crate) fn get(raft: &RaftHandle, key: &'static str) -> Option<Bytes> {
    entry(raft, key).map(|entry| entry.value)
}

pub(crate) fn entry(raft: &RaftHandle, key: &'static str) -> Option<KeyValue> {
    let request = RangeRequest { key: key.into(), ..RangeRequest::default() };
    raft.read(|machine| machine.range(&request)).ok()?.kvs.into_iter().next()
}

pub(crate) async fn put(raft: &RaftHandle, key: &'static str, value: String) -> Result<(), Error> {
    raft.propose(Command::Put(PutRequest { key: key.into(), value: value.into(), ..PutRequest::default() })).await?;
    Ok(())
}

pub(crate) async fn delete(raft: &RaftHandle, key: &'static str) -> Result<(), Error> {
    if get(raft, key).is_some() {
        raft.propose(Command::Delete(DeleteRequest { key: key.into(), ..DeleteRequest::default() })).await?;
    }
    Ok(())
}
