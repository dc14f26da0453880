//! A memory budget for responses that clients have not read yet.
//!
//! A client that never reads could otherwise hold a megabyte for each of a thousand requests on one connection.
//! So every large response holds a reservation from before it is built until it is sent.

use std::sync::Arc;

use autoradio_machine::{KeyValue, RangeResponse, Response};
use autoradio_runtime::response_guard::ResponseGuard;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};
use tonic::Status;

use super::{
    error::EtcdError,
    limits::{RESPONSE_BUDGET_KIB, RESPONSE_BUDGET_TIMEOUT, SMALL_RESPONSE_BYTES},
};

const KIB: usize = 1 << 10;
/// The overhead of a key-value pair beyond its key and value.
const PAIR_BYTES: usize = 128;

/// A node's memory budget for responses. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct ResponseBudget {
    free_kib: Arc<Semaphore>,
}

/// The budget has too little memory left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BudgetExhausted;

/// Memory reserved for one response. Dropping it returns the memory to the budget.
#[derive(Debug)]
pub(super) struct Reservation(OwnedSemaphorePermit);

/// The KiB to reserve for a response. It is capped at half of the budget, so that two responses of any size fit.
fn kib(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(KIB)).unwrap_or(u32::MAX).min(RESPONSE_BUDGET_KIB / 2)
}

impl Default for ResponseBudget {
    fn default() -> Self {
        Self {
            free_kib: Arc::new(Semaphore::new(usize::try_from(RESPONSE_BUDGET_KIB).unwrap_or(Semaphore::MAX_PERMITS))),
        }
    }
}

impl ResponseBudget {
    /// Reserves memory for an existing response without waiting. A small response needs no reservation.
    pub(super) fn try_reserve(&self, bytes: usize) -> Result<Option<Reservation>, BudgetExhausted> {
        if bytes <= SMALL_RESPONSE_BYTES {
            return Ok(None);
        }
        self.free_kib
            .clone()
            .try_acquire_many_owned(kib(bytes))
            .map(|permit| Some(Reservation(permit)))
            .map_err(|_| BudgetExhausted)
    }

    /// Waits to reserve memory for a response of up to `bytes` that has not been built yet.
    pub(super) async fn reserve(&self, bytes: usize) -> Result<Reservation, Status> {
        match timeout(RESPONSE_BUDGET_TIMEOUT, self.free_kib.clone().acquire_many_owned(kib(bytes))).await {
            Ok(Ok(permit)) => Ok(Reservation(permit)),
            _ => Err(EtcdError::TooManyRequests.into()),
        }
    }
}

impl Reservation {
    /// Shrinks the reservation to the response's actual size.
    pub(super) fn shrink_to(&mut self, bytes: usize) {
        let needed = usize::try_from(kib(bytes)).unwrap_or(usize::MAX);
        drop(self.0.split(self.0.num_permits().saturating_sub(needed)));
    }

    /// Converts the reservation into a response extension, which is dropped once the client has read the response.
    pub(super) fn into_extension(self) -> ResponseGuard {
        ResponseGuard::new(self)
    }
}

fn pairs_bytes<'a>(pairs: impl IntoIterator<Item = &'a KeyValue>) -> usize {
    pairs.into_iter().map(|kv| PAIR_BYTES + kv.key.len() + kv.value.len()).sum()
}

/// The memory that a range response retains.
pub(super) fn range_bytes(found: &RangeResponse) -> usize {
    pairs_bytes(&found.kvs)
}

/// The memory that a state machine response retains.
pub(super) fn response_bytes(response: &Response) -> usize {
    match response {
        Response::Put { prev_kv } => pairs_bytes(prev_kv),
        Response::Delete { prev_kvs, .. } => pairs_bytes(prev_kvs),
        Response::Range(found) => range_bytes(found),
        Response::Txn { responses, .. } => responses.iter().map(response_bytes).sum(),
        Response::Done | Response::Lease { .. } | Response::Member(_) | Response::Alarm(_) => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without a shared budget, a thousand unread one-megabyte responses on one connection would take gigabytes.
    #[tokio::test]
    async fn unread_responses_share_one_budget() {
        let (budget, all) = (ResponseBudget::default(), usize::try_from(RESPONSE_BUDGET_KIB).unwrap() * KIB);
        assert!(matches!(budget.try_reserve(SMALL_RESPONSE_BYTES), Ok(None)));
        let unread: Vec<_> = (0..all >> 20).map(|_| budget.try_reserve(1 << 20).expect("there is room")).collect();
        assert!(budget.try_reserve(1 << 20).is_err() && budget.try_reserve(SMALL_RESPONSE_BYTES).is_ok());
        drop(unread);
        // Two responses of any size fit. Others fit again once a reservation shrinks.
        let (mut one, _two) = (budget.reserve(usize::MAX).await.unwrap(), budget.reserve(all).await.unwrap());
        assert!(budget.try_reserve(1 << 20).is_err());
        one.shrink_to(10_000);
        assert!(budget.try_reserve(1 << 20).is_ok());
    }
}
