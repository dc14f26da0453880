//! Replaces `tokio::task`.

/// Spawns a task on shuttle's executor.
pub fn spawn<F>(future: F) -> shuttle::future::JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    shuttle::future::spawn(future)
}

/// Yields to the scheduler.
pub async fn yield_now() {
    shuttle::future::yield_now().await;
}
