//! Encodes consensus results and errors for RPCs between nodes.

use autoradio_machine::{NodeId, Refusal, Response};
use autoradio_proto::peer::Refused;
use autoradio_store::ConsensusError;
use tonic::{Code, Status, metadata::AsciiMetadataValue};

/// The format of proposal results that this program writes, and the newest that it reads.
const FORMAT: u8 = 1;

/// Metadata key that marks a not-leader error. Its value is the leader's id in hex, or `0` if unknown.
const NOT_LEADER: &str = "autoradio-not-leader";

/// Encodes a proposal's result as a format version byte followed by postcard.
#[must_use]
pub fn encode_result(result: &Result<Response, Refusal>) -> Vec<u8> {
    postcard::to_vec(&(FORMAT, result)).expect("a result is plain data, which postcard always encodes")
}

/// Decodes the output of [`encode_result`].
///
/// # Errors
/// Fails if the bytes are malformed or have a newer format.
pub(crate) fn decode_result(bytes: &[u8]) -> Result<Result<Response, Refusal>, String> {
    match bytes.split_first() {
        Some((&FORMAT, rest)) => postcard::from_bytes(rest).map_err(|e| format!("cannot decode the response: {e}")),
        Some((&found, _)) if found > FORMAT => Err(format!(
            "the response has format {found}, but this version reads up to {FORMAT}; upgrade autoradio on this node"
        )),
        _ => Err("the response has no format version".into()),
    }
}

/// Converts a local consensus error into the status returned to a peer.
#[must_use]
pub fn to_status(error: &ConsensusError) -> Status {
    match error {
        ConsensusError::NotLeader { leader } => not_leader_status(error, *leader),
        // Report a missing quorum as "not leader", so that the peer looks for the leader that may soon replace this
        // one.
        ConsensusError::NoQuorum => not_leader_status(error, None),
        ConsensusError::NoSpace(why) => Status::resource_exhausted(why.clone()),
        ConsensusError::TooLarge { .. } => Status::invalid_argument(error.to_string()),
        ConsensusError::Timeout(_) => Status::deadline_exceeded(error.to_string()),
        ConsensusError::Membership(_) => Status::failed_precondition(error.to_string()),
        ConsensusError::Stopped(_) => Status::unavailable(error.to_string()),
        ConsensusError::Refused(_) => Status::internal(error.to_string()),
    }
}

fn not_leader_status(error: &ConsensusError, leader: Option<NodeId>) -> Status {
    mark_not_leader(Status::unavailable(error.to_string()), leader)
}

/// Marks `status` as a not-leader error, with the leader's id if known.
fn mark_not_leader(mut status: Status, leader: Option<NodeId>) -> Status {
    let value = format!("{:x}", leader.unwrap_or(0));
    let value = AsciiMetadataValue::try_from(value).expect("hex digits are a header value");
    status.metadata_mut().insert(NOT_LEADER, value);
    status
}

/// `Some` if `status` is a not-leader error. The inner value is the leader, if the peer knows it.
#[must_use]
pub fn not_leader(status: &Status) -> Option<Option<NodeId>> {
    let value = status.metadata().get(NOT_LEADER)?.to_str().ok()?;
    let leader = u64::from_str_radix(value, 16).ok()?;
    Some((leader != 0).then_some(leader))
}

/// Converts a status into its form on the call stream.
#[must_use]
pub fn to_refused(status: &Status) -> Refused {
    let leader = not_leader(status).map(|leader| leader.unwrap_or(0));
    Refused { code: status.code() as i32, message: status.message().to_owned(), not_leader: leader }
}

/// The inverse of [`to_refused`].
#[must_use]
pub fn from_refused(refused: Refused) -> Status {
    let status = Status::new(Code::from_i32(refused.code), refused.message);
    match refused.not_leader {
        Some(leader) => mark_not_leader(status, (leader != 0).then_some(leader)),
        None => status,
    }
}

/// Whether a request failed before anything was sent, which makes it safe to retry even if it is not idempotent.
#[must_use]
pub fn was_never_sent(status: &Status) -> bool {
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        if error.is::<tonic::ConnectError>() {
            return status.code() == Code::Unavailable;
        }
        source = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_round_trip() {
        for result in [Ok(Response::Lease { id: 7, ttl_s: 10 }), Err(Refusal::LeaseNotFound), Ok(Response::Done)] {
            assert_eq!(decode_result(&encode_result(&result)), Ok(result));
        }
    }

    #[test]
    fn newer_format_asks_for_an_upgrade() {
        assert!(decode_result(&[9, 0]).unwrap_err().contains("upgrade"));
        assert!(decode_result(&[]).is_err());
        assert!(decode_result(&[FORMAT, 250, 1]).is_err());
    }

    #[test]
    fn not_leader_status_carries_the_leader() {
        let status = to_status(&ConsensusError::NotLeader { leader: Some(0xab) });
        assert_eq!(not_leader(&status), Some(Some(0xab)));
        assert_eq!(not_leader(&to_status(&ConsensusError::NotLeader { leader: None })), Some(None));
        assert_eq!(not_leader(&to_status(&ConsensusError::NoQuorum)), Some(None));
        assert_eq!(not_leader(&Status::unavailable("gone")), None);
        for status in [status, to_status(&ConsensusError::NoQuorum), Status::invalid_argument("no")] {
            let back = from_refused(to_refused(&status));
            assert_eq!(
                (back.code(), back.message(), not_leader(&back)),
                (status.code(), status.message(), not_leader(&status))
            );
        }
    }

    #[tokio::test]
    async fn request_to_a_closed_port_counts_as_never_sent() {
        // Bind and release a port to get one that is closed.
        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", taken.local_addr().unwrap());
        drop(taken);
        let channel = url.parse::<crate::peer::PeerUrl>().unwrap().plain();
        let mut client = autoradio_proto::peer::peer_client::PeerClient::new(channel);
        let status = client.propose(autoradio_proto::peer::ProposeRequest::default()).await.unwrap_err();
        assert!(was_never_sent(&status), "{status:?}");
        assert!(!was_never_sent(&Status::unavailable("broke off")), "a request that may have been sent is not retried");
    }
}
