//! The `Setup` service on the admin socket, which `autoradio-node init` and `join` call.

use autoradio_cluster::trust::{JoinToken, TokenError};
use autoradio_machine::{Level, Setting, hex_id};
use autoradio_proto::admin::{
    InitRequest, JoinRequest, SettingValue, SetupReply, StateReply, StateRequest, setup_server::Setup,
};
use tonic::{Request, Response, Status};

use super::{Daemon, SetupError, Start, join_progress::catch_up};

pub(super) struct SetupService {
    pub(super) daemon: Daemon,
}

impl SetupService {
    /// Creates and starts the node. The work runs in its own task, so that a client that disconnects cannot leave a
    /// half-created node.
    async fn set_up(&self, start: Start, values: Vec<SettingValue>) -> Result<Response<SetupReply>, Status> {
        let checked = |SettingValue { name, value }| {
            let setting = Setting::from_name(&name).map_err(|error| error.to_string())?;
            if setting.level() > Level::FIRST {
                return Err(format!("{name} cannot be set yet; use radioctl cluster set once the node is running"));
            }
            Ok((setting, setting.parse(&value).map_err(|error| error.to_string())?))
        };
        let overrides =
            values.into_iter().map(checked).collect::<Result<_, String>>().map_err(Status::invalid_argument)?;
        self.daemon.reload_config().await.map_err(Status::failed_precondition)?;
        let daemon = self.daemon.clone();
        let done = self.daemon.tasks().spawn(async move { daemon.start_with_settings(start, overrides).await }).await;
        match done {
            Ok(Ok(reply)) => Ok(Response::new(reply)),
            Ok(Err(error @ SetupError::NotSettled { .. })) => Err(Status::deadline_exceeded(error.to_string())),
            Ok(Err(error)) => Err(Status::failed_precondition(error.to_string())),
            Err(error) => Err(Status::internal(format!("setup failed: {error}"))),
        }
    }
}

#[tonic::async_trait]
impl Setup for SetupService {
    async fn state(&self, _request: Request<StateRequest>) -> Result<Response<StateReply>, Status> {
        let context = self.daemon.node_state();
        Ok(Response::new(StateReply {
            initialised: context.is_ok(),
            catch_up: catch_up(&context),
            cluster_id: context.as_ref().map(|context| hex_id(context.raft.cluster_id())).unwrap_or_default(),
            node_id: context.as_ref().map(|context| hex_id(context.raft.node_id())).unwrap_or_default(),
            name: self.daemon.config().name,
            version: env!("CARGO_PKG_VERSION").into(),
        }))
    }

    async fn init(&self, request: Request<InitRequest>) -> Result<Response<SetupReply>, Status> {
        self.set_up(Start::Init, request.into_inner().settings).await
    }

    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<SetupReply>, Status> {
        let JoinRequest { host, token, settings } = request.into_inner();
        if host.trim().is_empty() {
            return Err(Status::invalid_argument("give the host of a cluster member: autoradio-node join HOST"));
        }
        let host = host.trim().to_owned();
        let token: JoinToken =
            token.parse().map_err(|error: TokenError| Status::invalid_argument(error.to_string()))?;
        self.set_up(Start::JoinByToken(host, token), settings).await
    }
}
