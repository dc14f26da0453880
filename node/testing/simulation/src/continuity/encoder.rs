//! A source that produces frames in real time, and reconnects to any running node.

use autoradio_machine::{Origin, SenderTurn};

use super::{
    FRAME_MS, Planted,
    node::{Env, Node},
    origin::{Connection, Programme, Resume},
    plan::{EncoderKind, EncoderPlan},
};
use crate::rng::Rng;

#[derive(Clone, Copy)]
pub(super) struct Link {
    pub(super) node: usize,
    pub(super) id: u64,
    pub(super) since_ms: u64,
    /// Whether the source may send frames. `radioctl send` first waits for the node to report where to resume.
    may_send: bool,
}

pub(super) struct Encoder {
    index: u8,
    pub(super) plan: EncoderPlan,
    pub(super) link: Option<Link>,
    /// The encoder neither sends nor connects before this time.
    pub(super) idle_until_ms: u64,
    next: u64,
    rng: Rng,
}

impl Encoder {
    pub(super) fn new(index: usize, plan: EncoderPlan, rng: Rng) -> Self {
        // Encoder 0, the studio, connects first.
        Self { index: index as u8, plan, link: None, idle_until_ms: 500 + 1_500 * index as u64, next: 0, rng }
    }

    pub(super) fn pause(&mut self, until_ms: u64) {
        self.idle_until_ms = self.idle_until_ms.max(until_ms);
    }

    pub(super) fn tick(&mut self, nodes: &mut [Node], env: &mut Env) {
        let (now, produced) = (env.now, env.now / FRAME_MS);
        if now < self.idle_until_ms {
            if self.plan.kind == EncoderKind::Dropping {
                self.next = produced;
            }
            return;
        }
        let Some(link) = &mut self.link else { return self.connect(nodes, env) };
        let Some(connection) = nodes[link.node].connection_mut(Programme::Source(link.id)) else {
            let retry_ms = if self.plan.kind == EncoderKind::Sender { 700..=1_500 } else { 1_000..=4_000 };
            (self.link, self.idle_until_ms) = (None, now + self.rng.within(retry_ms));
            return;
        };
        if !link.may_send {
            self.next = match connection.resume {
                None => return,
                Some(Resume::At(next)) if !env.has(Planted::NoResume) => next,
                Some(_) => produced,
            };
            link.may_send = true;
        }
        let end = produced.min(self.next + self.plan.frames_per_tick);
        while self.next < end && !connection.regulator.is_full() {
            connection.push(now, self.index, self.next);
            self.next += 1;
        }
    }

    fn connect(&mut self, nodes: &mut [Node], env: &mut Env) {
        let running: Vec<_> = (0..nodes.len()).filter(|node| env.net.is_up[*node]).collect();
        let Some(node) = self.rng.pick(&running) else { return };
        let (id, is_sender) = (env.unique_id(), self.plan.kind == EncoderKind::Sender);
        let origin = Origin {
            node: env.plan.ids[node],
            content_type: "audio/mpeg".into(),
            source: format!("encoder {}", self.index),
            priority: self.plan.priority,
            sender: is_sender.then_some(SenderTurn { id: self.index.into(), turn: id }),
            ..Origin::default()
        };
        env.ledger.note("connections", format_args!("encoder {} to node {node} as Source({id})", self.index));
        nodes[node].connections.push(Connection::new(id, origin, env.now));
        (self.link, self.next) = (Some(Link { node, id, since_ms: env.now, may_send: !is_sender }), env.now / FRAME_MS);
    }
}
