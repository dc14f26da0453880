//! Sends the requests of Icecast's URL authentication.
//!
//! Each mount has its own queues, one for each action, so a slow backend delays only the listeners of its mount.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_events::http_client::{FORM, HttpClient, Post, PostError};
use autoradio_icy::response::ResponseHead;
use autoradio_machine::{Catalog, Mount, MountName};
use autoradio_runtime::{
    backoff::Backoff,
    connection_limits::FairLimiter,
    problems::{Problem, Scope},
};
use autoradio_stream::logs::{Departure, Grant};
use autoradio_text::redact;
use tokio::{
    runtime::Handle,
    sync::Semaphore,
    time::{Instant, sleep, timeout},
};
use url::Url;

use crate::{
    Access, Context, Denial,
    rules::backend::{ADD, Caller, REMOVE, Verdict, verdict},
};

/// The timeout of one request to a backend. For a new listener, the timeout includes the time in the queue, because
/// players give up after about this time.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of concurrent requests per queue. Web servers for PHP often run only a few dozen workers.
const IN_FLIGHT_MAX: usize = 32;
/// The maximum number of new listeners that wait for one mount's backend. Each of them holds a connection.
const ADDS_MAX: usize = 512;
/// The maximum number of `listener_remove` requests that wait for one mount's backend. The limit is high because all
/// listeners of a node can leave at once.
const REMOVES_MAX: usize = 20_000;
/// The number of attempts to send `listener_remove`. With the delays below, a backend has time to restart.
const REMOVE_ATTEMPTS: u32 = 4;
const REMOVE_BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(4));
/// How long a stopping node keeps notifying the backend of listeners who have left.
const STOP_GRACE: Duration = Duration::from_secs(2);
/// How long `radioctl status` shows a problem after a backend's last failure. The first value applies if a request has
/// succeeded since that failure, and the second value applies otherwise.
const PROBLEM_LINGERS: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(600));
const UNPOISONED: &str = "the backend locks are not poisoned";

/// Identifies a request queue by its mount, its action and the backend's URL.
type QueueKey = (MountName, &'static str, String);

/// The request queues for authentication backends. It holds only queues that are in use or have a problem.
#[derive(Default)]
pub(crate) struct Backends {
    client: HttpClient,
    queues: Mutex<BTreeMap<QueueKey, Arc<Queue>>>,
}

struct Queue {
    key: QueueKey,
    client: HttpClient,
    slots: FairLimiter,
    in_flight: Semaphore,
    failure: Mutex<Option<Failure>>,
}

struct Failure {
    last: Instant,
    has_recovered: bool,
    _problem: Problem,
}

impl Backends {
    fn queue(&self, mount: &MountName, action: &'static str, url: &str) -> Arc<Queue> {
        let create = |key: &QueueKey| {
            Arc::new(Queue {
                key: key.clone(),
                client: self.client.with_own_lookups(),
                slots: FairLimiter::new(if action == ADD { ADDS_MAX } else { REMOVES_MAX }),
                in_flight: Semaphore::new(IN_FLIGHT_MAX),
                failure: Mutex::default(),
            })
        };
        let key = (mount.clone(), action, url.to_owned());
        self.queues.lock().expect(UNPOISONED).entry(key).or_insert_with_key(create).clone()
    }

    /// Clears the problems that have been resolved, and removes unused queues.
    pub(crate) fn sweep(&self, catalog: &Catalog) {
        self.queues.lock().expect(UNPOISONED).retain(|(mount, action, url), queue| {
            let configured = catalog.mounts.get(mount).and_then(|mount| {
                if *action == ADD { mount.auth_url.as_ref() } else { mount.auth_remove_url.as_ref() }
            });
            let is_over = |failure: &mut Failure| {
                let lingers = if failure.has_recovered { PROBLEM_LINGERS.0 } else { PROBLEM_LINGERS.1 };
                configured != Some(url) || failure.last.elapsed() > lingers
            };
            queue.failure.lock().expect(UNPOISONED).take_if(is_over);
            Arc::strong_count(queue) > 1 || queue.failure.lock().expect(UNPOISONED).is_some()
        });
    }
}

impl Queue {
    /// Waits until the queue allows another concurrent request, and sends the request once.
    async fn post(&self, body: &str, authorization: Option<&str>) -> Result<ResponseHead, PostError> {
        let url = Url::parse(&self.key.2)?;
        let _turn = self.in_flight.acquire().await.expect("the semaphore is never closed");
        self.client.post(&Post { url: &url, content_type: FORM, body, authorization, timeout: TIMEOUT }).await
    }

    fn record_success(&self, ctx: &Context) {
        ctx.metrics.count_backend_request(self.key.1, true);
        self.failure.lock().expect(UNPOISONED).iter_mut().for_each(|failure| failure.has_recovered = true);
    }

    fn record_failure(&self, ctx: &Context, cause: &dyn std::fmt::Display) {
        let (mount, action, url) = &self.key;
        ctx.metrics.count_backend_request(action, false);
        let (effect, option) = match *action {
            ADD => ("new listeners are rejected", "--auth-url"),
            _ => ("listener disconnections are not reported", "--auth-remove-url"),
        };
        // Show only the URL's origin, because its path may be a secret.
        let origin = redact::origin(url);
        let message = format!(
            "{mount}: {effect}, because requests to the authentication backend at {origin} fail: {cause}; check \
             that server and the mount's {option}"
        );
        let first = || Failure {
            last: Instant::now(),
            has_recovered: false,
            _problem: ctx.problems.raise(Scope::Mount(mount.clone()), &message),
        };
        self.failure.lock().expect(UNPOISONED).get_or_insert_with(first).repeat();
    }

    async fn remove(&self, ctx: &Context, departure: &Departure, duration_s: u64) {
        let form = format!("{}&duration={duration_s}", departure.form);
        let mut backoff = Backoff::new(REMOVE_BACKOFF.0, REMOVE_BACKOFF.1);
        for attempt in 1..=REMOVE_ATTEMPTS {
            let error = match self.post(&form, departure.authorization.as_deref()).await {
                // Icecast ignores this response, so backends send any status, often 401 or 403.
                Ok(response) if response.status < 500 => return self.record_success(ctx),
                Ok(response) => PostError::Status(response.status),
                Err(error) => error,
            };
            self.record_failure(ctx, &error);
            // Do not retry after a timeout. The backend may have recorded the departure, and would record it twice.
            if attempt == REMOVE_ATTEMPTS || !error.is_retryable() || matches!(error, PostError::TimedOut(_)) {
                return;
            }
            sleep(backoff.next_delay()).await;
        }
    }
}

impl Failure {
    fn repeat(&mut self) {
        (self.last, self.has_recovered) = (Instant::now(), false);
    }
}

impl Access {
    /// Sends `listener_add`. Returns the listener's time limit in seconds, if the backend sets one.
    pub(crate) async fn ask_backend(
        &self,
        url: &str,
        (name, mount): (&MountName, &Mount),
        caller: &Caller<'_>,
    ) -> Result<Option<u32>, Denial> {
        let (ctx, queue) = (&self.0.ctx, self.0.backends.queue(name, ADD, url));
        let _slot = queue.slots.acquire(caller.applicant.ip()).map_err(|_| Denial::Busy)?;
        let (form, authorization) = (caller.add_form(name, mount), caller.authorization());
        let response = timeout(TIMEOUT, queue.post(&form, authorization.as_deref())).await;
        let error = match response.unwrap_or(Err(PostError::TimedOut(TIMEOUT))) {
            Ok(response) => match verdict(mount, &response) {
                Verdict::Admitted { limit_s } => {
                    queue.record_success(ctx);
                    return Ok(limit_s);
                }
                Verdict::Rejected => {
                    queue.record_success(ctx);
                    let reason = response.header("icecast-auth-message").or(response.header("x-icecast-auth-message"));
                    tracing::debug!(mount = %name, response.status, ?reason, "the authentication backend rejected a listener");
                    return Err(Denial::BackendRejected);
                }
                Verdict::Failed => PostError::Status(response.status),
            },
            Err(error) => error,
        };
        queue.record_failure(ctx, &error);
        Err(Denial::BackendFailed)
    }

    /// Sends `listener_remove` in the background, for a listener who left at `left_ms`.
    pub(crate) fn report_departure(&self, grant: &Grant, left_ms: u64) {
        // There is no runtime if the process is exiting.
        let Ok(runtime) = Handle::try_current() else { return };
        let duration_s = left_ms.saturating_sub(grant.since_ms) / 1_000;
        for departure in grant.departures.iter().cloned() {
            let (access, queue) = (self.clone(), self.0.backends.queue(&departure.mount, REMOVE, &departure.url));
            // Acquire the slot as the loopback address, which may use every slot. The limit per client network must not
            // drop a departure.
            let Ok(slot) = queue.slots.acquire(IpAddr::V4(Ipv4Addr::LOCALHOST)) else {
                queue
                    .record_failure(&self.0.ctx, &format!("{REMOVES_MAX} requests are already waiting for a response"));
                continue;
            };
            let report = async move {
                let (ctx, _slot) = (&access.0.ctx, slot);
                tokio::select! {
                    () = queue.remove(ctx, &departure, duration_s) => {}
                    () = async { ctx.stop.cancelled().await; sleep(STOP_GRACE).await } => {}
                }
            };
            self.0.ctx.tasks.spawn_on(report, &runtime);
        }
    }
}
