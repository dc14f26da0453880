//! Limits concurrent transcoding of fallback files.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::{Semaphore, SemaphorePermit};

/// The maximum number of concurrent runs, counted separately for long and short files. Each run is an ffmpeg process of
/// about 50 MB.
const RUNS_MAX: usize = 4;
/// A file up to this size counts as short. Short files are transcoded within seconds, and never wait for long files.
const SHORT_BYTES_MAX: usize = 4 << 20;

/// The transcoding permits and the reserved storage.
pub(super) struct RenderSlots {
    short: Semaphore,
    long: Semaphore,
    reserved_bytes: AtomicUsize,
}

/// A reservation of space for bytes that are about to be stored. Dropping it releases the reservation.
pub(super) struct Reservation<'a> {
    total: &'a AtomicUsize,
    bytes: usize,
}

impl Default for RenderSlots {
    fn default() -> Self {
        Self { short: Semaphore::new(RUNS_MAX), long: Semaphore::new(RUNS_MAX), reserved_bytes: AtomicUsize::new(0) }
    }
}

impl RenderSlots {
    /// Waits for a permit to transcode a file of this size. The wait is bounded, because every ffmpeg run has a
    /// timeout.
    pub(super) async fn acquire(&self, file_bytes: usize) -> SemaphorePermit<'_> {
        let slots = if file_bytes <= SHORT_BYTES_MAX { &self.short } else { &self.long };
        slots.acquire().await.expect("the semaphores are never closed")
    }

    /// Counts bytes towards the file quota before they are stored, so that two renditions cannot use the same free
    /// space.
    pub(super) fn reserve(&self, bytes: usize) -> Reservation<'_> {
        self.reserved_bytes.fetch_add(bytes, Ordering::SeqCst);
        Reservation { total: &self.reserved_bytes, bytes }
    }

    pub(super) fn reserved_bytes(&self) -> usize {
        self.reserved_bytes.load(Ordering::SeqCst)
    }
}

impl Reservation<'_> {
    /// Releases up to `stored_bytes` of the reservation, because those bytes are now included in the store's size.
    pub(super) fn shrink(&mut self, stored_bytes: usize) {
        let bytes = stored_bytes.min(self.bytes);
        self.bytes -= bytes;
        self.total.fetch_sub(bytes, Ordering::SeqCst);
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.shrink(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn short_file_does_not_wait_for_long_ones() {
        let (slots, mut running) = (RenderSlots::default(), Vec::new());
        for _ in 0..RUNS_MAX {
            running.push(slots.acquire(SHORT_BYTES_MAX + 1).await);
        }
        let starts = async |bytes| timeout(Duration::from_secs(1), slots.acquire(bytes)).await.is_ok();
        assert!(starts(SHORT_BYTES_MAX).await && !starts(SHORT_BYTES_MAX + 1).await);
    }

    #[test]
    fn reservations_add_up_until_they_are_stored_or_dropped() {
        let slots = RenderSlots::default();
        let (mut first, second) = (slots.reserve(100), slots.reserve(30));
        first.shrink(60);
        assert_eq!(slots.reserved_bytes(), 70);
        first.shrink(60);
        drop(second);
        assert_eq!(slots.reserved_bytes(), 0);
    }
}
