//! A simulated administrator that creates the cluster and adds and removes members.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_machine::{Command, InitRequest, Member, MemberAdd, MemberUpdate, NodeId, Refusal, Response};
use tokio::time::sleep;

use crate::{
    client::{Clients, LeaderGuess},
    net::UNPOISONED,
    rng::Rng,
    server::{CLUSTER, address},
    wire::{Failure, Reply, Request},
};

/// How many times the administrator attempts a change.
const TRIES: usize = 12;

/// An instruction from the administrator's task to the simulation loop.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Order {
    /// The cluster exists, so clients may start.
    Made,
    /// Start a new node in this slot.
    Start { place: usize, id: NodeId },
    /// Stop this removed node after a delay.
    Stop { place: usize, id: NodeId },
    /// The current membership change has finished.
    Over,
}

/// Pending orders.
pub(crate) type Orders = Arc<Mutex<Vec<Order>>>;

/// The administrator.
pub(crate) struct Admin {
    pub(crate) crowd: Clients,
    pub(crate) orders: Orders,
    pub(crate) rng: Rng,
}

fn started(id: NodeId, place: usize) -> Member {
    Member {
        id,
        name: format!("node{place}-{id:x}"),
        peer_urls: vec![address(place)],
        client_urls: vec![format!("http://node{place}:2379")],
        ..Member::default()
    }
}

impl Admin {
    fn order(&self, order: Order) {
        self.orders.lock().expect(UNPOISONED).push(order);
    }

    /// Initializes the cluster with its members.
    pub(crate) async fn make(mut self, members: Vec<(NodeId, usize)>) {
        let members = members.into_iter().map(|(id, place)| started(id, place)).collect();
        self.propose_with_retries(Command::Init(InitRequest { cluster_id: CLUSTER, members })).await;
        self.order(Order::Made);
    }

    /// Adds a member in a free slot.
    pub(crate) async fn add(mut self, place: usize) {
        let url = address(place);
        let add = MemberAdd { name: String::new(), peer_urls: vec![url.clone()], learner: false };
        let id = match self.propose_with_retries(Command::MemberAdd(add)).await {
            Some(Ok(Response::Member(member))) => Some(member.id),
            // Look up the member's id: an earlier attempt added the member, but its response was lost.
            Some(Err(Refusal::PeerUrlsExist)) => self.member_at(&url).await,
            _ => None,
        };
        if let Some(id) = id {
            self.order(Order::Start { place, id });
            let Member { name, client_urls, .. } = started(id, place);
            let update =
                MemberUpdate { id, name: Some(name), client_urls: Some(client_urls), ..MemberUpdate::default() };
            // A real node sends this update itself, and retries until the update succeeds or the node has been removed.
            let _refused = self.propose_until_decided(Command::MemberUpdate(update)).await;
        }
        self.order(Order::Over);
    }

    /// Removes a member.
    pub(crate) async fn remove(mut self, id: NodeId, place: usize) {
        let gone = self.propose_until_decided(Command::MemberRemove { id }).await;
        if matches!(gone, Ok(_) | Err(Refusal::MemberNotFound)) {
            self.order(Order::Stop { place, id });
        }
        self.order(Order::Over);
    }

    /// Retries a command until it is applied or refused. Returns `None` after `TRIES` attempts.
    async fn propose_with_retries(&mut self, command: Command) -> Option<Result<Response, Refusal>> {
        let mut guess = LeaderGuess { place: self.crowd.random_node(&mut self.rng) };
        for _ in 0..TRIES {
            match self.crowd.ask(guess.place, Request::Propose(Box::new(command.clone()))).await {
                Ok(Reply::Proposed { response, .. }) => return Some(Ok(response)),
                Err(Failure::Refused(refusal)) => return Some(Err(refusal)),
                Err(failure) => self.crowd.guess_again(&mut guess, &failure, &mut self.rng),
                Ok(_) => {}
            }
            sleep(Duration::from_millis(self.rng.within(50..=400))).await;
        }
        None
    }

    /// Retries a command without a limit until it is applied or refused.
    async fn propose_until_decided(&mut self, command: Command) -> Result<Response, Refusal> {
        loop {
            if let Some(result) = self.propose_with_retries(command.clone()).await {
                return result;
            }
        }
    }

    async fn member_at(&mut self, url: &str) -> Option<NodeId> {
        let mut guess = LeaderGuess { place: self.crowd.random_node(&mut self.rng) };
        for _ in 0..TRIES {
            let request = Request::MemberAt { url: url.to_owned() };
            if let Ok(Reply::Member(Some(id))) = self.crowd.ask(guess.place, request).await {
                return Some(id);
            }
            self.crowd.guess_again(&mut guess, &Failure::Unknown, &mut self.rng);
            sleep(Duration::from_millis(100)).await;
        }
        None
    }
}
