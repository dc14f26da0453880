//! Signatures with which a node proves that it holds both a join token and the private key for the certificate that it
//! requests.
//!
//! A token's secret is the seed of an Ed25519 key pair. The cluster stores only the public key, so a copy of the store
//! does not reveal the token. The holder signs its request together with the TLS connection's exported keying material
//! (as in RFC 9266, with a custom label). The signature therefore cannot be replayed on another connection.

use autoradio_machine::{ClusterId, NodeId, TokenId};
use rcgen::{KeyPair, SigningKey};
use ring::signature::{ECDSA_P256_SHA256_ASN1, ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use sha2::{Digest, Sha256};

use super::TrustError;

/// The label for the TLS keying material exporter.
pub const EXPORTER_LABEL: &[u8] = b"EXPORTER-autoradio-join";

/// Length of the exported keying material.
pub const EXPORTER_BYTES: usize = 32;

/// Length of a token's secret.
pub(super) const SECRET_BYTES: usize = 16;

/// The fields that a joining node signs with its token.
#[derive(Clone, Copy, Debug)]
pub struct JoinClaim<'a> {
    /// The TLS connection's exported keying material.
    pub exporter: &'a [u8; EXPORTER_BYTES],
    /// The cluster to join.
    pub cluster_id: ClusterId,
    /// The token's id.
    pub token: TokenId,
    /// The joining node's name.
    pub name: &'a str,
    /// The joining node's peer URLs.
    pub peer_urls: &'a [String],
    /// The joining node's public key.
    pub public_key: &'a [u8],
}

/// The fields that a node signs to prove that it holds a private key.
#[derive(Clone, Copy, Debug)]
pub struct KeyProof<'a> {
    /// The node's cluster.
    pub cluster_id: ClusterId,
    /// The node's id, or 0 if it has none yet.
    pub node_id: NodeId,
    /// The public key that the certificate is requested for.
    pub public_key: &'a [u8],
}

/// Concatenates length-prefixed parts, so that different lists never produce the same bytes.
fn message(context: &str, parts: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for part in [&[context.as_bytes()], parts].concat() {
        bytes.extend((part.len() as u64).to_be_bytes());
        bytes.extend_from_slice(part);
    }
    bytes
}

impl JoinClaim<'_> {
    fn message(&self) -> Vec<u8> {
        let (cluster, token) = (self.cluster_id.to_be_bytes(), self.token.to_be_bytes());
        let mut parts: Vec<&[u8]> = vec![self.exporter, &cluster, &token, self.name.as_bytes(), self.public_key];
        parts.extend(self.peer_urls.iter().map(String::as_bytes));
        message("autoradio join 1", &parts)
    }
}

impl KeyProof<'_> {
    fn message(&self) -> Vec<u8> {
        let (cluster, node) = (self.cluster_id.to_be_bytes(), self.node_id.to_be_bytes());
        message("autoradio key 1", &[&cluster, &node, self.public_key])
    }
}

fn token_key(secret: &[u8; SECRET_BYTES]) -> Ed25519KeyPair {
    let seed = Sha256::digest(message("autoradio join token 1", &[secret]));
    Ed25519KeyPair::from_seed_unchecked(&seed).expect("a SHA-256 is as long as a seed")
}

/// The token's public key, which the cluster stores.
pub(super) fn verify_key(secret: &[u8; SECRET_BYTES]) -> [u8; 32] {
    token_key(secret).public_key().as_ref().try_into().expect("an Ed25519 public key has 32 bytes")
}

/// Signs a claim with a token's secret.
pub(super) fn sign(secret: &[u8; SECRET_BYTES], claim: &JoinClaim<'_>) -> Vec<u8> {
    token_key(secret).sign(&claim.message()).as_ref().to_vec()
}

/// Whether `signature` proves that the node that sent the join request holds the token.
#[must_use]
pub fn check_join(claim: &JoinClaim<'_>, verify_key: &[u8; 32], signature: &[u8]) -> bool {
    UnparsedPublicKey::new(&ED25519, verify_key).verify(&claim.message(), signature).is_ok()
}

/// Signs a key proof with the private key.
///
/// # Errors
/// Fails if signing fails.
pub fn sign_key(key: &KeyPair, proof: &KeyProof<'_>) -> Result<Vec<u8>, TrustError> {
    key.sign(&proof.message()).map_err(TrustError::crypto("signing with this node's key"))
}

/// Whether `signature` proves that the sender holds the private key for `proof.public_key`.
#[must_use]
pub fn check_key(proof: &KeyProof<'_>, signature: &[u8]) -> bool {
    let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, proof.public_key);
    key.verify(&proof.message(), signature).is_ok()
}

/// The SHA-256 that identifies a public key.
#[must_use]
pub fn key_hash(public_key: &[u8]) -> [u8; 32] {
    Sha256::digest(public_key).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: [u8; SECRET_BYTES] = [7; SECRET_BYTES];

    fn claim<'a>(exporter: &'a [u8; 32], name: &'a str, urls: &'a [String]) -> JoinClaim<'a> {
        JoinClaim { exporter, cluster_id: 1, token: 2, name, peer_urls: urls, public_key: b"key" }
    }

    #[test]
    fn signature_covers_the_connection_and_every_field() {
        let urls = ["https://a:1".to_owned()];
        let made = claim(&[1; 32], "a", &urls);
        let signature = sign(&SECRET, &made);
        let key = verify_key(&SECRET);
        assert!(check_join(&made, &key, &signature));
        assert!(!check_join(&claim(&[2; 32], "a", &urls), &key, &signature), "another connection");
        assert!(!check_join(&claim(&[1; 32], "b", &urls), &key, &signature), "another name");
        assert!(!check_join(&claim(&[1; 32], "a", &[]), &key, &signature), "another address");
        assert!(!check_join(&JoinClaim { token: 3, ..made }, &key, &signature));
        assert!(!check_join(&JoinClaim { cluster_id: 3, ..made }, &key, &signature));
        assert!(!check_join(&JoinClaim { public_key: b"other", ..made }, &key, &signature));
        assert!(!check_join(&made, &verify_key(&[8; SECRET_BYTES]), &signature), "another secret");
        assert!(!check_join(&made, &key, b""));
    }

    #[test]
    fn key_proof_needs_the_private_key() {
        let key = crate::trust::generate_key().unwrap();
        let proof = KeyProof { cluster_id: 1, node_id: 2, public_key: key.public_key_raw() };
        let signature = sign_key(&key, &proof).unwrap();
        assert!(check_key(&proof, &signature));
        assert!(!check_key(&KeyProof { node_id: 3, ..proof }, &signature));
        let other = crate::trust::generate_key().unwrap();
        assert!(!check_key(&KeyProof { public_key: other.public_key_raw(), ..proof }, &signature));
        assert!(!check_key(&KeyProof { public_key: b"", ..proof }, &signature));
    }
}
