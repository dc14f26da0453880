//! Room for answers that clients have not taken yet.
//!
//! Who asks and reads nothing would keep here whatever he asked for: a megabyte for each of a thousand requests on one connection.
//! So what is not small has its place here from before it is made until it is sent.

use std::sync::Arc;

use autoradio_machine::{KeyValue, RangeResponse, Response};
use autoradio_process::response_guard::UntilTaken;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};
use tonic::Status;

use super::{
    error::EtcdError,
    limits::{SHELF_KIB, SHELF_WAIT, SMALL_ANSWER_BYTES},
};

const KIB: usize = 1 << 10;
/// What a pair takes besides its key and its value.
const PAIR_BYTES: usize = 128;

/// The room of a node. Clones are one.
#[derive(Clone, Debug)]
pub(super) struct Shelf {
    free_kib: Arc<Semaphore>,
}

/// There is no room now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

/// An answer's place.
#[derive(Debug)]
pub(super) struct Place(OwnedSemaphorePermit);

/// What an answer takes; one that is larger than half of all room has that, so that there are two of the largest.
fn kib(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(KIB)).unwrap_or(u32::MAX).min(SHELF_KIB / 2)
}

impl Default for Shelf {
    fn default() -> Self {
        Self { free_kib: Arc::new(Semaphore::new(usize::try_from(SHELF_KIB).unwrap_or(Semaphore::MAX_PERMITS))) }
    }
}

impl Shelf {
    /// A place for an answer that is there; small ones need none.
    pub(super) fn try_take(&self, bytes: usize) -> Result<Option<Place>, Full> {
        if bytes <= SMALL_ANSWER_BYTES {
            return Ok(None);
        }
        self.free_kib.clone().try_acquire_many_owned(kib(bytes)).map(|place| Some(Place(place))).map_err(|_| Full)
    }

    /// A place for an answer that is to be made, of so many bytes at most.
    pub(super) async fn take(&self, bytes: usize) -> Result<Place, Status> {
        match timeout(SHELF_WAIT, self.free_kib.clone().acquire_many_owned(kib(bytes))).await {
            Ok(Ok(place)) => Ok(Place(place)),
            _ => Err(EtcdError::TooManyRequests.into()),
        }
    }
}

impl Place {
    /// The same for an answer that has fewer bytes than was thought.
    pub(super) fn fit(&mut self, bytes: usize) {
        let needed = usize::try_from(kib(bytes)).unwrap_or(usize::MAX);
        drop(self.0.split(self.0.num_permits().saturating_sub(needed)));
    }

    /// For the answer's extensions: it is given back when the client has taken the answer.
    pub(super) fn until_taken(self) -> UntilTaken {
        UntilTaken::new(self)
    }
}

fn of_pairs<'a>(pairs: impl IntoIterator<Item = &'a KeyValue>) -> usize {
    pairs.into_iter().map(|kv| PAIR_BYTES + kv.key.len() + kv.value.len()).sum()
}

/// What a range's answer keeps in memory.
pub(super) fn of_range(found: &RangeResponse) -> usize {
    of_pairs(&found.kvs)
}

/// What an answer of the machine's keeps in memory.
pub(super) fn of_answer(answer: &Response) -> usize {
    match answer {
        Response::Put { prev_kv } => of_pairs(prev_kv),
        Response::Delete { prev_kvs, .. } => of_pairs(prev_kvs),
        Response::Range(found) => of_range(found),
        Response::Txn { responses, .. } => responses.iter().map(of_answer).sum(),
        Response::Done | Response::Lease { .. } | Response::Member(_) | Response::Alarm(_) => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A thousand requests on one connection, each for a megabyte that nobody read, took gigabytes.
    #[tokio::test]
    async fn answers_that_nobody_takes_are_bounded_together() {
        let (shelf, all) = (Shelf::default(), usize::try_from(SHELF_KIB).unwrap() * KIB);
        assert!(matches!(shelf.try_take(SMALL_ANSWER_BYTES), Ok(None)));
        let untaken: Vec<_> = (0..all >> 20).map(|_| shelf.try_take(1 << 20).expect("there is room")).collect();
        assert!(shelf.try_take(1 << 20).is_err() && shelf.try_take(SMALL_ANSWER_BYTES).is_ok());
        drop(untaken);
        // However large: two at a time, and others as soon as it is known that they are not.
        let (mut one, _two) = (shelf.take(usize::MAX).await.unwrap(), shelf.take(all).await.unwrap());
        assert!(shelf.try_take(1 << 20).is_err());
        one.fit(10_000);
        assert!(shelf.try_take(1 << 20).is_ok());
    }
}
