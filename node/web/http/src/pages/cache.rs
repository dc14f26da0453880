//! A cache for expensive pages. A page is rendered on demand, at most once per second.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::sync::Mutex;

/// How old a page may be.
const MAX_AGE: Duration = Duration::from_secs(1);

/// A cached value. Clones share the cache.
#[derive(Debug)]
pub struct PageCache<T> {
    made: Arc<Mutex<Option<(Instant, T)>>>,
}

impl<T> Default for PageCache<T> {
    fn default() -> Self {
        Self { made: Arc::default() }
    }
}

impl<T> Clone for PageCache<T> {
    fn clone(&self) -> Self {
        Self { made: self.made.clone() }
    }
}

impl<T: Clone + Send + 'static> PageCache<T> {
    /// Returns the cached page, or runs `make` on a blocking thread if it is stale. Concurrent callers wait for that
    /// result, which is cached even if the first caller disconnects. Returns `None` if `make` panicked.
    pub async fn get(&self, make: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let mut slot = self.made.clone().lock_owned().await;
        if let Some((_, page)) = slot.as_ref().filter(|(at, _)| at.elapsed() < MAX_AGE) {
            return Some(page.clone());
        }
        let making = tokio::task::spawn_blocking(move || {
            let page = make();
            *slot = Some((Instant::now(), page.clone()));
            page
        });
        making.await.inspect_err(|error| tracing::error!(%error, "cannot render a page; this is a bug")).ok()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures_util::{FutureExt, future::join_all};

    use super::*;

    /// Regression: every request rendered its own page, at 17 to 80 ms of CPU time each.
    #[tokio::test]
    async fn page_is_rendered_once_even_if_the_first_caller_disconnects() {
        let (shared, made) = (PageCache::default(), Arc::new(AtomicU32::new(0)));
        let ask = || {
            let (shared, made) = (shared.clone(), made.clone());
            async move { shared.get(move || made.fetch_add(1, Ordering::Relaxed)).await }
        };
        // The only caller disconnects while the page is being rendered.
        let (go_on, held) = std::sync::mpsc::channel();
        let slow = made.clone();
        let first = shared.get(move || held.recv().map(|()| slow.fetch_add(1, Ordering::Relaxed)).unwrap());
        assert_eq!(first.now_or_never(), None);
        go_on.send(()).unwrap();
        let all = join_all((0..50).map(|_| ask())).await;
        assert_eq!((all, made.load(Ordering::Relaxed)), (vec![Some(0); 50], 1));
        // A page that is a second old is rendered again.
        if let Some((at, _)) = &mut *shared.made.lock().await {
            *at = at.checked_sub(MAX_AGE).expect("the machine has run for a second");
        }
        assert_eq!(ask().await, Some(1));
    }
}
