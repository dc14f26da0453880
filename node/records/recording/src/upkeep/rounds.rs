//! The schedule of the upkeep tasks.

use std::time::Duration;

use autoradio_runtime::aligned;

use crate::shared::Shared;

pub(super) const ROUND: Duration = Duration::from_secs(3);
/// A cluster without recordings runs only one of this many rounds.
const IDLE_ROUNDS: u32 = 10;

pub(super) async fn next_round(shared: &Shared) {
    for _ in 0..IDLE_ROUNDS {
        aligned::sleep(ROUND).await;
        if shared.is_in_use() {
            return;
        }
    }
}
