//! Observes an election. The observer follows the leader's key through the history. When that key is deleted, it moves
//! to the next key in the queue.

use std::convert::Infallible;

use autoradio_machine::{EventKind, KeyValue, Machine, Refusal, Revision};
use autoradio_proto::etcd::v3electionpb::LeaderResponse;
use bytes::Bytes;
use tokio::sync::mpsc;
use tonic::Status;

use super::{
    error::{from_raft, from_refusal},
    header,
    limits::HISTORY_WINDOW,
    responses,
    subscribers::Subscriber,
    wait_queue::{Queues, prefix, prefix_end},
};

/// One observer of an election.
pub(super) struct Observer {
    queues: Queues,
    name: Bytes,
    prefix: Bytes,
    out: mpsc::Sender<Result<LeaderResponse, Status>>,
    /// The leader's key.
    leader: Option<Bytes>,
    /// The first revision that has not been processed.
    next: Revision,
}

impl Observer {
    pub(super) fn new(queues: Queues, name: Bytes, out: mpsc::Sender<Result<LeaderResponse, Status>>) -> Self {
        // Copy the name, so that a long-lived observer does not retain the whole request message.
        let name = Bytes::copy_from_slice(&name);
        Self { queues, prefix: prefix(&name), name, out, leader: None, next: 0 }
    }

    /// Runs the election observer until an error occurs, and returns that error.
    pub(super) async fn run(mut self) -> Status {
        // Subscribe before reading the state, so that no later event is missed.
        let mut subscriber = self.queues.context.watch_hub.subscribe(None);
        subscriber.add_range(0, &self.prefix, &prefix_end(&self.name));
        match self.observe(&subscriber).await {
            Ok(never) => match never {},
            Err(status) => status,
        }
    }

    async fn observe(&mut self, subscriber: &Subscriber) -> Result<Infallible, Status> {
        self.queues.context.raft.barrier().await.map_err(|error| from_raft(&error))?;
        self.resync().await?;
        loop {
            subscriber.notified().await;
            let Some(from) = subscriber.take().first_revision() else { continue };
            // Skip the revisions before `from`, because they did not affect this election.
            self.next = self.next.max(from);
            let through = self.queues.context.raft.read(Machine::revision);
            self.follow(through).await?;
        }
    }

    /// Processes the store's history up to revision `through`, in batches.
    async fn follow(&mut self, through: Revision) -> Result<(), Status> {
        while self.next <= through {
            let window = through.min(self.next.saturating_add(HISTORY_WINDOW - 1));
            match self.step(window).await? {
                Ok(()) => tokio::task::yield_now().await,
                // The history has been compacted, so continue from the current state.
                Err(Refusal::Compacted { .. }) => self.resync().await?,
                Err(other) => return Err(from_refusal(&other)),
            }
        }
        Ok(())
    }

    /// Processes the events up to revision `through`, but stops early if the observed election gets a different leader.
    async fn step(&mut self, through: Revision) -> Result<Result<(), Refusal>, Status> {
        let (key, end) = match &self.leader {
            Some(key) => (key.clone(), Bytes::new()),
            None => (self.prefix.clone(), prefix_end(&self.name)),
        };
        let read = |machine: &Machine| machine.history_window(&key, &end, self.next, through);
        let (events, through) = match self.queues.context.raft.read(read) {
            Ok(found) => found,
            Err(refusal) => return Ok(Err(refusal)),
        };
        for event in events {
            let revision = event.kv.mod_revision;
            match (event.kind, self.leader.is_some()) {
                (EventKind::Put, true) => self.send_leader(event.kv, revision).await?,
                // The first candidate becomes the leader. Follow its key from here on.
                (EventKind::Put, false) => return self.send_leader(event.kv, revision).await.map(Ok),
                (EventKind::Delete, true) => {
                    self.leader = None;
                    let first = match self.queues.first(&self.name, revision) {
                        Ok((first, _)) => first,
                        Err(refusal) => return Ok(Err(refusal)),
                    };
                    self.next = revision + 1;
                    return match first {
                        Some(first) => self.send_leader(first, revision).await.map(Ok),
                        None => Ok(Ok(())),
                    };
                }
                (EventKind::Delete, false) => {}
            }
        }
        self.next = through + 1;
        Ok(Ok(()))
    }

    /// Restarts from the current leader.
    async fn resync(&mut self) -> Result<(), Status> {
        let (first, revision) = self.queues.first(&self.name, 0).map_err(|refusal| from_refusal(&refusal))?;
        self.leader = None;
        self.next = revision + 1;
        match first {
            Some(first) => self.send_leader(first, revision).await,
            None => Ok(()),
        }
    }

    /// Sends the leader as of `revision`, and follows its key from the next revision on.
    async fn send_leader(&mut self, kv: KeyValue, revision: Revision) -> Result<(), Status> {
        self.leader = Some(kv.key.clone());
        self.next = revision + 1;
        let header = Some(header(&self.queues.context.raft, revision));
        let response = LeaderResponse { header, kv: Some(responses::pair(kv)) };
        // Sending blocks while the client does not read. If the subscriber's queue overflows meanwhile, the observer
        // later reads the missed events from the store's history.
        self.out.send(Ok(response)).await.map_err(|_| Status::cancelled("the client disconnected"))
    }
}
