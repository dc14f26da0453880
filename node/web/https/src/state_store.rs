//! Stores the renewal state and the requests of `radioctl cert renew`, as plain JSON.

use autoradio_cluster::raft::RaftHandle;
use autoradio_runtime::watched::WatchExt;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{context::Context, error::Error, rules::RenewalState, store};

const STATE_KEY: &str = "autoradio/jobs/acme/state";
pub(crate) const REQUEST_KEY: &str = "autoradio/jobs/acme/renew";
/// The version of the stored [`RenewalRequest`].
pub(crate) const REQUEST_VERSION: u32 = 1;

/// The value stored under [`REQUEST_KEY`]. The key's mod revision is the request's id.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RenewalRequest {
    pub(crate) version: u32,
    pub(crate) skips_check: bool,
}

/// The stored state, or else the state that this node had when it was last the leader.
pub(crate) fn load(ctx: &Context) -> RenewalState {
    match store::get(&ctx.raft, STATE_KEY) {
        Some(value) => parse(STATE_KEY, &value),
        None => ctx.problems.renewal.value(),
    }
}

/// Keeps the state in memory, and writes it to the store if it has changed.
pub(crate) async fn save(ctx: &Context, state: &RenewalState) -> Result<(), Error> {
    ctx.problems.renewal.send_replace(state.clone());
    let value = serde_json::to_string(state)?;
    if store::get(&ctx.raft, STATE_KEY).is_none_or(|stored| stored != value.as_bytes()) {
        store::put(&ctx.raft, STATE_KEY, value).await?;
    }
    Ok(())
}

/// The latest request and its id.
pub(crate) fn request(raft: &RaftHandle) -> Option<(i64, RenewalRequest)> {
    store::entry(raft, REQUEST_KEY).map(|entry| (entry.mod_revision, parse(REQUEST_KEY, &entry.value)))
}

/// An etcd client can write anything to these keys. A damaged value must not stop renewals.
fn parse<T: DeserializeOwned + Default>(key: &str, value: &[u8]) -> T {
    serde_json::from_slice(value).unwrap_or_else(|error| {
        tracing::debug!(key, %error, "ignoring a damaged value");
        T::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_request_of_version_1_opens() {
        let request: RenewalRequest = parse(REQUEST_KEY, include_bytes!("../fixtures/renewal-request-1.json"));
        assert_eq!((request.version, request.skips_check), (1, true));
    }

    #[test]
    fn damaged_state_is_replaced_and_unknown_fields_are_ignored() {
        assert_eq!(parse::<RenewalState>(STATE_KEY, b"\xff"), RenewalState::default());
        assert_eq!(parse::<RenewalState>(STATE_KEY, br#"{"version":2,"failed_orders":4,"new":1}"#).failed_orders, 4);
    }
}
