//! A memory budget for responses that clients have not read yet.
//!
//! A client that never reads could otherwise hold a megabyte for each of a thousand requests on one connection.
//! So every large response holds a reservation from before it is built until it is sent.

use std::sync::Arc;

use autoradio_machine::{KeyValue, RangeResponse, Response};
use autoradio_runtime::response_guard::UntilTaken;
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
/// The overhead of a key-value pair beyond its key and value.
const PAIR_BYTES: usize = 128;

/// A node's memory budget for responses. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct Shelf {
    free_kib: Arc<Semaphore>,
}

/// The budget has too little memory left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

/// Memory reserved for one response. Dropping it returns the memory to the budget.
#[derive(Debug)]
pub(super) struct Place(OwnedSemaphorePermit);

/// The KiB to reserve for a response. It is capped at half of the budget, so that two responses of any size fit.
fn kib(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(KIB)).unwrap_or(u32::MAX).min(SHELF_KIB / 2)
}

impl Default for Shelf {
    fn default() -> Self {
        Self { free_kib: Arc::new(Semaphore::new(usize::try_from(SHELF_KIB).unwrap_or(Semaphore::MAX_PERMITS))) }
    }
}

impl Shelf {
    /// Reserves memory for an existing response without waiting. A small response needs no reservation.
    pub(super) fn try_take(&self, bytes: usize) -> Result<Option<Place>, Full> {
        if bytes <= SMALL_ANSWER_BYTES {
            return Ok(None);
        }
        self.free_kib.clone().try_acquire_many_owned(kib(bytes)).map(|place| Some(Place(place))).map_err(|_| Full)
    }

    /// Waits to reserve memory for a response of up to `bytes` that has not been built yet.
    pub(super) async fn take(&self, bytes: usize) -> Result<Place, Status> {
        match timeout(SHELF_WAIT, self.free_kib.clone().acquire_many_owned(kib(bytes))).await {
            Ok(Ok(place)) => Ok(Place(place)),
            _ => Err(EtcdError::TooManyRequests.into()),
        }
    }
}

impl Place {
    /// Shrinks the reservation to the response's actual size.
    pub(super) fn fit(&mut self, bytes: usize) {
        let needed = usize::try_from(kib(bytes)).unwrap_or(usize::MAX);
        drop(self.0.split(self.0.num_permits().saturating_sub(needed)));
    }

    /// Converts the reservation into a response extension, which is dropped once the client has read the response.
    pub(super) fn until_taken(self) -> UntilTaken {
        UntilTaken::new(self)
    }
}

fn of_pairs<'a>(pairs: impl IntoIterator<Item = &'a KeyValue>) -> usize {
    pairs.into_iter().map(|kv| PAIR_BYTES + kv.key.len() + kv.value.len()).sum()
}

/// The memory that a range response retains.
pub(super) fn of_range(found: &RangeResponse) -> usize {
    of_pairs(&found.kvs)
}

/// The memory that a state machine response retains.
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

    /// Otherwise a thousand unread one-megabyte responses on one connection would take gigabytes.
    #[tokio::test]
    async fn answers_that_nobody_takes_are_bounded_together() {
        let (shelf, all) = (Shelf::default(), usize::try_from(SHELF_KIB).unwrap() * KIB);
        assert!(matches!(shelf.try_take(SMALL_ANSWER_BYTES), Ok(None)));
        let untaken: Vec<_> = (0..all >> 20).map(|_| shelf.try_take(1 << 20).expect("there is room")).collect();
        assert!(shelf.try_take(1 << 20).is_err() && shelf.try_take(SMALL_ANSWER_BYTES).is_ok());
        drop(untaken);
        // Two responses of any size fit. Others fit again once a reservation shrinks.
        let (mut one, _two) = (shelf.take(usize::MAX).await.unwrap(), shelf.take(all).await.unwrap());
        assert!(shelf.try_take(1 << 20).is_err());
        one.fit(10_000);
        assert!(shelf.try_take(1 << 20).is_ok());
    }
}

//~ Shelf>ResponseBudget shelf>budget Full>BudgetExhausted Place>Reservation place>permit try_take>try_reserve take>reserve fit>shrink_to until_taken>into_extension of_pairs>pairs_bytes of_range>range_bytes of_answer>response_bytes answer>response untaken>unread answers_that_nobody_takes_are_bounded_together>unread_responses_share_one_budget
