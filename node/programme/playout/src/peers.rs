//! Both sides of the peer RPC `Programme`.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::peer::Lane;
use autoradio_machine::{MountName, NodeId};
use autoradio_proto::peer::{ProgrammeReply, ProgrammeRequest};
use futures_util::future::{BoxFuture, join_all};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use tonic::Status;

use crate::{
    Context, Playout,
    deck::{Deck, Edition, Progress},
    error::PlayoutError,
    rules::{EncoderState, Excerpt},
    store::{Store, decode_segment},
};

const POLL_TIMEOUT: Duration = Duration::from_secs(2);
const PART_TIMEOUT: Duration = Duration::from_secs(30);
/// Twice the longest segment at the highest bit rate.
const SEGMENT_BYTES_MAX: usize = 40 << 20;

/// A node's programme.
#[derive(Clone, Debug)]
pub(crate) struct Report {
    pub node: NodeId,
    pub edition: Option<Arc<Edition>>,
    pub progress: Progress,
    pub encoder: EncoderState,
    /// The place in the reserve, if the node is playing that.
    pub reserve: Option<ReservePlay>,
}

/// A place in a reserve. Nodes send it to each other as JSON.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReservePlay {
    pub excerpt: Excerpt,
    /// The index of the next frame in the excerpt's segment.
    pub frame: u64,
}

impl Report {
    fn new(node: NodeId, deck: &Deck) -> Self {
        let playing = deck.reserve_frame().filter(|_| deck.plays_reserve && deck.players > 0);
        let reserve = playing.map(|(excerpt, frame)| ReservePlay { excerpt: excerpt.clone(), frame: frame.index });
        Self { node, edition: deck.edition.clone(), progress: deck.progress, encoder: deck.encoder, reserve }
    }
}

/// The latest edition of the programme that was on air last. An epoch's number does not tell that, because a node that
/// was cut off may have played under a higher one. Of equal reports, the last one wins.
pub(crate) fn best(reports: &[Report]) -> Option<&Report> {
    let with_edition = || reports.iter().filter_map(|report| Some((report, report.edition.as_ref()?)));
    let epoch = with_edition().map(|(report, _)| report.progress).max()?.epoch;
    let candidates = with_edition().filter(|(report, _)| report.progress.epoch == epoch);
    candidates.max_by_key(|(report, it)| (it.programme.edition, it.digest, report.progress)).map(|(report, _)| report)
}

async fn call(ctx: &Context, node: NodeId, request: ProgrammeRequest) -> Result<ProgrammeReply, PlayoutError> {
    let failed = |reason: &dyn std::fmt::Display| PlayoutError::Peer(reason.to_string());
    let base = if request.segment.is_some() { PART_TIMEOUT } else { POLL_TIMEOUT };
    let mut client = ctx.peers.client_on(node, Lane::Data).map_err(|error| failed(&error))?;
    let reply = timeout(ctx.peers.request_timeout(node, base), Box::pin(client.programme(request))).await;
    Ok(reply.map_err(|error| failed(&error))?.map_err(|status| failed(&status.message()))?.into_inner())
}

/// Returns the reports of the nodes that respond. A node does not send a programme that is `known`.
pub(crate) async fn poll(
    ctx: &Context,
    mount: &MountName,
    nodes: &[NodeId],
    known: Option<&Arc<Edition>>,
) -> Vec<Report> {
    let known_digest = known.map_or(0, |known| known.digest);
    let ask = async |node: NodeId| {
        let request = ProgrammeRequest { mount: mount.to_string(), known_digest, ..ProgrammeRequest::default() };
        let reply = call(ctx, node, request).await;
        let reply =
            reply.inspect_err(|error| tracing::debug!(%mount, %error, "cannot poll a node for its programme")).ok()?;
        let edition = match reply.digest {
            0 => None,
            digest if digest == known_digest => known.cloned(),
            digest => {
                let programme = Arc::new(serde_json::from_slice(&reply.programme).ok()?);
                Some(Arc::new(Edition { programme, json: reply.programme, digest }))
            }
        };
        let progress = Progress { aired_ms: reply.aired_ms, epoch: reply.epoch, position: reply.position };
        let encoder = EncoderState::from_wire(reply.can_encode, reply.encoder_state);
        let reserve = if reply.reserve.is_empty() { None } else { serde_json::from_slice(&reply.reserve).ok()? };
        Some(Report { node, edition, progress, encoder, reserve })
    };
    let polls: Vec<_> = nodes.iter().filter(|node| **node != ctx.raft.node_id()).map(|node| ask(*node)).collect();
    join_all(polls).await.into_iter().flatten().collect()
}

/// Copies a segment's file from another node, and checks it.
pub(crate) async fn fetch_segment(
    ctx: &Context,
    mount: &MountName,
    node: NodeId,
    id: u64,
) -> Result<Vec<u8>, PlayoutError> {
    let mut data = Vec::new();
    while data.len() < SEGMENT_BYTES_MAX {
        let (mount, offset) = (mount.to_string(), data.len() as u64);
        match call(ctx, node, ProgrammeRequest { mount, known_digest: 0, segment: Some(id), offset }).await?.data {
            part if part.is_empty() => break,
            part => data.extend_from_slice(&part),
        }
    }
    if decode_segment(&data).is_some() { Ok(data) } else { Err(PlayoutError::Peer("its segment is damaged".into())) }
}

impl Playout {
    /// This node's report.
    pub(crate) fn report(&self, mount: &MountName) -> Report {
        let node = self.0.ctx.raft.node_id();
        self.deck(mount).unwrap_or_default().with(|deck| Report::new(node, deck))
    }

    /// Handles another node's request.
    pub fn serve_peer(&self, request: ProgrammeRequest) -> BoxFuture<'_, Result<ProgrammeReply, Status>> {
        Box::pin(async move {
            let mount = MountName::parse(&request.mount).map_err(Status::invalid_argument)?;
            if let Some(id) = request.segment {
                let data = Store::new(&self.0.ctx.data_dir, &mount).segment_part(id, request.offset).await?;
                return Ok(ProgrammeReply { data: data.into(), ..ProgrammeReply::default() });
            }
            let Report { edition, progress: Progress { aired_ms, epoch, position }, encoder, reserve, .. } =
                self.report(&mount);
            let digest = edition.as_ref().map_or(0, |edition| edition.digest);
            let programme =
                edition.filter(|_| digest != request.known_digest).map(|it| it.json.clone()).unwrap_or_default();
            let reserve = reserve.map(|play| serde_json::to_vec(&play).expect("plain data always serializes"));
            Ok(ProgrammeReply {
                digest,
                programme,
                position,
                epoch,
                aired_ms,
                can_encode: encoder == EncoderState::Ready,
                encoder_state: encoder as u32,
                reserve: reserve.unwrap_or_default().into(),
                data: bytes::Bytes::new(),
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::{OutputFormat, Programme};

    #[test]
    fn latest_edition_of_the_epoch_that_aired_last_wins() {
        let name = MountName::parse("/a.mp3").unwrap();
        let report = |node, (aired_ms, epoch, edition)| Report {
            node,
            edition: Some(Edition::new(Programme {
                edition,
                ..Programme::new(&name, OutputFormat::for_path(&name).unwrap())
            })),
            progress: Progress { aired_ms, epoch, position: 0 },
            encoder: EncoderState::Ready,
            reserve: None,
        };
        let (playing, once_cut_off, planning) =
            (report(1, (900, 5, 3)), report(2, (100, 8, 9)), report(3, (800, 5, 4)));
        assert_eq!(best(&[playing.clone(), once_cut_off.clone()]).unwrap().node, 1);
        assert_eq!(best(&[playing, once_cut_off, planning]).unwrap().node, 3);
    }
}
