//! Probe writes that measure outages, and large writes that load slow links.

use std::{sync::atomic::Ordering, time::Duration};

use autoradio_machine::{Command, PutRequest};
use tokio::time::{sleep, timeout};

use crate::{
    client::{Clients, LeaderGuess},
    net::UNPOISONED,
    rng::Rng,
    wire::{Address, Reply, Request},
};

/// The interval between probe writes. The probes go to each node in turn, and only the leader accepts them.
const PROBE_EVERY: Duration = Duration::from_millis(40);
/// The size of a large value. Sending one over a slow link takes longer than the election timeout.
const LARGE_BYTES: std::ops::RangeInclusive<u64> = 30_000..=60_000;
const LARGE_EVERY: Duration = Duration::from_millis(600);
const LARGE_TIMEOUT: Duration = Duration::from_secs(10);

fn put(key: &'static str, value: Vec<u8>) -> Request {
    Request::Propose(Box::new(Command::Put(PutRequest {
        key: key.into(),
        value: value.into(),
        ..PutRequest::default()
    })))
}

impl Clients {
    /// Writes to each node in turn without waiting for responses, until the clients are stopped.
    pub(crate) async fn probe(self) {
        for turn in 0.. {
            if self.stopped() {
                break;
            }
            sleep(PROBE_EVERY).await;
            let places: Vec<usize> = self.directory.lock().expect(UNPOISONED).values().copied().collect();
            let (Some(place), crowd) = (places.get(turn % places.len().max(1)).copied(), self.clone()) else {
                continue;
            };
            tokio::spawn(async move {
                if let Ok(Reply::Proposed { .. }) = crowd.ask(place, put("probe", Vec::new())).await {
                    crowd.acknowledged_ms.lock().expect(UNPOISONED).push(crowd.net.now_ms());
                }
            });
        }
        self.running.fetch_sub(1, Ordering::Relaxed);
    }

    /// The longest write outage since `since_ms`.
    pub(crate) fn longest_gap_ms(&self, since_ms: u64) -> u64 {
        let acknowledged = self.acknowledged_ms.lock().expect(UNPOISONED);
        let mut marks = vec![since_ms];
        marks.extend(acknowledged.iter().copied().filter(|at| *at > since_ms));
        marks.push(self.net.now_ms());
        marks.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max().unwrap_or(0)
    }

    /// Writes large values while links are slow, until the clients are stopped.
    pub(crate) async fn write_large_values(self, mut rng: Rng) {
        let mut guess = LeaderGuess { place: self.random_node(&mut rng) };
        while !self.stopped() {
            sleep(LARGE_EVERY).await;
            if !self.net.is_slow() {
                continue;
            }
            let value = vec![b'x'; usize::try_from(rng.within(LARGE_BYTES)).unwrap_or(0)];
            let asking = self.net.call(Address::Clients, guess.place, put("large", value));
            if let Ok(Ok(Reply::Failed(failure))) = timeout(LARGE_TIMEOUT, asking).await {
                self.guess_again(&mut guess, &failure, &mut rng);
            }
        }
        self.running.fetch_sub(1, Ordering::Relaxed);
    }
}
