//! Pages that cost something to make: once a second for all who ask, and not at all while nobody does.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::sync::Mutex;

/// How old a page may be.
const FRESH: Duration = Duration::from_secs(1);

/// A page, or whatever else is made for who asks. Cheap to clone, all clones are one.
#[derive(Debug)]
pub(crate) struct Shared<T> {
    made: Arc<Mutex<Option<(Instant, T)>>>,
}

impl<T> Default for Shared<T> {
    fn default() -> Self {
        Self { made: Arc::default() }
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Self { made: self.made.clone() }
    }
}

impl<T: Clone + Send + 'static> Shared<T> {
    /// The page; where there is none that is fresh, `make` makes it, on a thread that may take its time. Who comes meanwhile waits for
    /// it, and who hangs up has not asked for nothing: the next one finds it. `None`: the page could not be made, which is a bug.
    pub(crate) async fn get(&self, make: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let mut place = self.made.clone().lock_owned().await;
        if let Some((_, page)) = place.as_ref().filter(|(at, _)| at.elapsed() < FRESH) {
            return Some(page.clone());
        }
        let making = tokio::task::spawn_blocking(move || {
            let page = make();
            *place = Some((Instant::now(), page.clone()));
            page
        });
        making.await.inspect_err(|error| tracing::error!(%error, "a page could not be made; this is a bug")).ok()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures_util::{FutureExt, future::join_all};

    use super::*;

    /// Whoever asked had a page made of his own, of 17 to 80 ms of the processor.
    #[tokio::test]
    async fn it_is_made_once_for_all_who_ask_also_where_the_first_hangs_up() {
        let (shared, made) = (Shared::default(), Arc::new(AtomicU32::new(0)));
        let ask = || {
            let (shared, made) = (shared.clone(), made.clone());
            async move { shared.get(move || made.fetch_add(1, Ordering::Relaxed)).await }
        };
        // It is being made when its only asker goes away.
        let (go_on, held) = std::sync::mpsc::channel();
        let slow = made.clone();
        let first = shared.get(move || held.recv().map(|()| slow.fetch_add(1, Ordering::Relaxed)).unwrap());
        assert_eq!(first.now_or_never(), None);
        go_on.send(()).unwrap();
        let all = join_all((0..50).map(|_| ask())).await;
        assert_eq!((all, made.load(Ordering::Relaxed)), (vec![Some(0); 50], 1));
        // One that is a second old is made anew.
        if let Some((at, _)) = &mut *shared.made.lock().await {
            *at = at.checked_sub(FRESH).expect("the machine has run for a second");
        }
        assert_eq!(ask().await, Some(1));
    }
}
