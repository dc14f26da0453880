//! State that the clients share: logins and a recent revision. Periodic cleanup keeps the cluster accepting requests.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicI64, Ordering::Relaxed},
    },
    time::Duration,
};

use autoradio_proto::etcd::{
    authpb::{Permission, permission::Type},
    etcdserverpb::{
        AlarmMember, AlarmRequest, AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest,
        AuthRoleGrantPermissionRequest, AuthUserAddRequest, AuthUserGrantRoleRequest, AuthenticateRequest,
        CompactionRequest, DeleteRangeRequest, PutRequest, alarm_request::AlarmAction, auth_client::AuthClient,
        kv_client::KvClient, maintenance_client::MaintenanceClient,
    },
};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Request, Status, transport::Channel};

/// The users' password.
const PASSWORD: &str = "fuzz-secret";
const ROOT: &str = "root";
const USER: &str = "fuzz";

/// How often the store is cleared, and auth enabled or disabled.
const CLEAN_EVERY: Duration = Duration::from_secs(5);
/// The interval between liveness probes of a node.
const PROBE_EVERY: Duration = Duration::from_millis(200);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// The login that a request carries.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Login {
    Anonymous,
    User,
    Root,
    /// A token that was never issued.
    InvalidToken,
}

pub(crate) struct Harness {
    pub(crate) channels: Vec<Channel>,
    revision: AtomicI64,
    /// The tokens of the ordinary user and of root.
    tokens: Mutex<[Option<String>; 2]>,
}

/// Treats "already exists" as success.
fn ignore_existing<T>(made: Result<T, Status>) -> Result<(), String> {
    match made {
        Err(status) if status.code() != Code::FailedPrecondition => Err(status.to_string()),
        _ => Ok(()),
    }
}

impl Harness {
    /// Creates the users. Auth must still be disabled.
    pub(crate) async fn open(channels: Vec<Channel>) -> Result<Self, String> {
        let mut auth = AuthClient::new(channels[0].clone());
        for name in [ROOT, USER] {
            let (name, password) = (name.to_owned(), PASSWORD.to_owned());
            ignore_existing(auth.role_add(AuthRoleAddRequest { name: name.clone() }).await)?;
            let user = AuthUserAddRequest { name: name.clone(), password, ..AuthUserAddRequest::default() };
            ignore_existing(auth.user_add(user).await)?;
            ignore_existing(auth.user_grant_role(AuthUserGrantRoleRequest { user: name.clone(), role: name }).await)?;
        }
        let perm = Permission { perm_type: Type::Readwrite.into(), key: "dir/".into(), range_end: "dir0".into() };
        let grant = AuthRoleGrantPermissionRequest { name: USER.into(), perm: Some(perm) };
        ignore_existing(auth.role_grant_permission(grant).await)?;
        Ok(Self { channels, revision: AtomicI64::new(1), tokens: Mutex::default() })
    }

    pub(crate) fn revision(&self) -> i64 {
        self.revision.load(Relaxed)
    }

    fn saw(&self, revision: i64) {
        self.revision.fetch_max(revision, Relaxed);
    }

    /// The token for a login, if there is one.
    pub(crate) fn token(&self, login: Login) -> Option<String> {
        let tokens = self.tokens.lock().expect("the lock is not poisoned");
        match login {
            Login::Anonymous => None,
            Login::User => tokens[0].clone(),
            Login::Root => tokens[1].clone(),
            Login::InvalidToken => Some("nonsense.7".into()),
        }
    }

    /// Wraps a message in a request with root's token.
    pub(crate) fn as_root<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(token) = self.token(Login::Root).and_then(|token| token.parse().ok()) {
            request.metadata_mut().insert("token", token);
        }
        request
    }

    /// Gets new tokens if auth is enabled.
    async fn log_in(&self) {
        for (number, name) in [USER, ROOT].into_iter().enumerate() {
            let mut auth = AuthClient::new(self.channels[0].clone());
            let login = AuthenticateRequest { name: name.into(), password: PASSWORD.into() };
            let token = auth.authenticate(login).await.ok().map(|answer| answer.into_inner().token);
            self.tokens.lock().expect("the lock is not poisoned")[number] = token;
        }
    }

    /// Periodically clears the store and disarms alarms. Auth is enabled in every third period.
    pub(crate) async fn clean_periodically(&self, end: Instant) {
        for turn in 0.. {
            if Instant::now() >= end {
                break;
            }
            // The clients' requests can make the cleanup fail. The next iteration retries it.
            let _tidied = timeout(CLEAN_EVERY * 3, self.clean_up(turn % 3 != 0)).await;
            sleep(CLEAN_EVERY).await;
        }
    }

    /// Deletes all keys, compacts, clears alarms, and then disables or enables auth.
    pub(crate) async fn clean_up(&self, disable: bool) -> Result<(), Status> {
        self.log_in().await;
        self.disarm().await?;
        let mut kv = KvClient::new(self.channels[0].clone());
        let all = DeleteRangeRequest { key: "\0".into(), range_end: "\0".into(), prev_kv: false };
        let deleted = kv.delete_range(self.as_root(all)).await?.into_inner();
        let revision = deleted.header.map_or(0, |header| header.revision);
        self.saw(revision);
        // Keep the last 500 revisions, so that requests have some history to read.
        let compaction = CompactionRequest { revision: revision - 500, physical: false };
        let _compacted_already = kv.compact(self.as_root(compaction)).await;
        let mut auth = AuthClient::new(self.channels[0].clone());
        if disable {
            auth.auth_disable(self.as_root(AuthDisableRequest {})).await?;
        } else {
            auth.auth_enable(self.as_root(AuthEnableRequest {})).await?;
            self.log_in().await;
        }
        Ok(())
    }

    async fn disarm(&self) -> Result<(), Status> {
        let mut maintenance = MaintenanceClient::new(self.channels[0].clone());
        let alarms = maintenance.alarm(self.as_root(AlarmRequest::default())).await?.into_inner().alarms;
        for AlarmMember { member_id, alarm } in alarms {
            let disarm = AlarmRequest { action: AlarmAction::Deactivate.into(), member_id, alarm };
            maintenance.alarm(self.as_root(disarm)).await?;
        }
        Ok(())
    }

    /// Writes to one node repeatedly, and returns the longest time without a response. A rejection counts as a
    /// response.
    pub(crate) async fn probe(&self, number: usize, end: Instant) -> Duration {
        let (mut last, mut longest) = (Instant::now(), Duration::ZERO);
        while Instant::now() < end {
            let mut kv = KvClient::new(self.channels[number].clone());
            let put = PutRequest { key: format!("probe/{number}").into(), ..PutRequest::default() };
            let answer = timeout(PROBE_TIMEOUT, kv.put(self.as_root(put))).await;
            let unresponsive = match &answer {
                Err(_) => true,
                Ok(Err(status)) => {
                    matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled)
                }
                Ok(Ok(answer)) => {
                    self.saw(answer.get_ref().header.as_ref().map_or(0, |header| header.revision));
                    false
                }
            };
            // Log in again if the token is rejected. Other clients may disable auth, which invalidates the token.
            if matches!(&answer, Ok(Err(status)) if matches!(status.code(), Code::Unauthenticated | Code::InvalidArgument))
            {
                self.log_in().await;
            }
            longest = longest.max(last.elapsed());
            if !unresponsive {
                last = Instant::now();
            }
            sleep(PROBE_EVERY).await;
        }
        longest
    }
}
