//! etcd's Auth service: users, roles and tokens. The state machine enforces the rules when it applies a command.
//! Passwords are hashed and verified here, and never reach the log.

use autoradio_cluster::{caller::Requester, password, raft::RaftHandle, tls::PeerAddress};
use autoradio_machine::{
    Access, AuthCommand, AuthRefusal, CallerIdentity, Command, Machine, Permission, PermissionKind, Refusal, Revision,
};
use autoradio_proto::etcd::{
    authpb,
    etcdserverpb::{
        AuthDisableRequest, AuthDisableResponse, AuthEnableRequest, AuthEnableResponse, AuthRoleAddRequest,
        AuthRoleAddResponse, AuthRoleDeleteRequest, AuthRoleDeleteResponse, AuthRoleGetRequest, AuthRoleGetResponse,
        AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse, AuthRoleListRequest, AuthRoleListResponse,
        AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse, AuthStatusRequest, AuthStatusResponse,
        AuthUserAddRequest, AuthUserAddResponse, AuthUserChangePasswordRequest, AuthUserChangePasswordResponse,
        AuthUserDeleteRequest, AuthUserDeleteResponse, AuthUserGetRequest, AuthUserGetResponse,
        AuthUserGrantRoleRequest, AuthUserGrantRoleResponse, AuthUserListRequest, AuthUserListResponse,
        AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse, AuthenticateRequest, AuthenticateResponse,
        ResponseHeader, auth_server::Auth,
    },
};
use tonic::{Request, Response, Status};

use super::{
    context::NeedsLogin,
    error::{EtcdError, from_raft, from_refusal},
    header,
};

pub(super) struct AuthService {
    pub(super) raft: RaftHandle,
}

type RpcResult<T> = Result<Response<T>, Status>;

impl AuthService {
    /// Proposes a change and returns the response header.
    async fn change(&self, requester: &Requester, command: AuthCommand) -> Result<Option<ResponseHeader>, Status> {
        let done = self.raft.propose_as(requester, Command::Auth(command)).await.map_err(|error| from_raft(&error))?;
        Ok(Some(header(&self.raft, done.revision)))
    }

    /// Performs a linearizable read if the caller has `access`.
    async fn read<R>(
        &self,
        requester: &Requester,
        access: Access<'_>,
        read: impl FnOnce(&Machine) -> Result<R, AuthRefusal>,
    ) -> Result<(R, Option<ResponseHeader>), Status> {
        self.raft.barrier().await.map_err(|error| from_raft(&error))?;
        let both = |machine: &Machine, who: &CallerIdentity| -> Result<(R, Revision), Refusal> {
            machine.permit(who, access)?;
            Ok((read(machine)?, machine.revision()))
        };
        let (found, revision) = self.raft.read_as(requester, both).await.map_err(|refusal| from_refusal(&refusal))?;
        Ok((found, Some(header(&self.raft, revision))))
    }

    /// Rejects callers who may not manage users, before any time is spent on hashing.
    async fn permit_root(&self, requester: &Requester) -> Result<(), Status> {
        let checked = self.raft.read_as(requester, |machine, who| machine.permit(who, Access::Root));
        checked.await.map_err(|refusal| from_refusal(&refusal))
    }
}

fn to_kind(kind: i32) -> Result<PermissionKind, EtcdError> {
    match authpb::permission::Type::try_from(kind) {
        Ok(authpb::permission::Type::Read) => Ok(PermissionKind::Read),
        Ok(authpb::permission::Type::Write) => Ok(PermissionKind::Write),
        Ok(authpb::permission::Type::Readwrite) => Ok(PermissionKind::ReadWrite),
        Err(_) => Err(EtcdError::UnknownOption),
    }
}

fn to_wire(permission: Permission) -> authpb::Permission {
    let kind = match permission.kind {
        PermissionKind::Read => authpb::permission::Type::Read,
        PermissionKind::Write => authpb::permission::Type::Write,
        PermissionKind::ReadWrite => authpb::permission::Type::Readwrite,
    };
    authpb::Permission { perm_type: kind.into(), key: permission.key, range_end: permission.range_end }
}

/// The hash to store for a password change. As in etcd, an empty password stores a hash that nothing matches.
async fn changed_hash(password: &str, hash: &str) -> Result<String, Status> {
    match (password, hash) {
        ("", "") => Ok(String::new()),
        ("", _) => Err(EtcdError::HashGiven.into()),
        (password, _) => password::hash(password.to_owned()).await,
    }
}

#[tonic::async_trait]
impl Auth for AuthService {
    async fn auth_enable(&self, request: Request<AuthEnableRequest>) -> RpcResult<AuthEnableResponse> {
        let header = self.change(&Requester::of(&request), AuthCommand::Enable).await?;
        Ok(Response::new(AuthEnableResponse { header }))
    }

    async fn auth_disable(&self, request: Request<AuthDisableRequest>) -> RpcResult<AuthDisableResponse> {
        let header = self.change(&Requester::of(&request), AuthCommand::Disable).await?;
        Ok(Response::new(AuthDisableResponse { header }))
    }

    async fn auth_status(&self, request: Request<AuthStatusRequest>) -> RpcResult<AuthStatusResponse> {
        let read = |machine: &Machine| Ok((machine.auth_enabled(), machine.auth_revision()));
        let ((enabled, auth_revision), header) = self.read(&Requester::of(&request), Access::Root, read).await?;
        Ok(Response::new(AuthStatusResponse { header, enabled, auth_revision }))
    }

    async fn authenticate(&self, request: Request<AuthenticateRequest>) -> RpcResult<AuthenticateResponse> {
        let from = request.extensions().get().map(|PeerAddress(address)| address.ip());
        let from = from.ok_or_else(|| Status::internal("the request has no connection information"))?;
        if request.extensions().get::<NeedsLogin>().is_none() {
            self.raft.barrier().await.map_err(|error| from_raft(&error))?;
            if !self.raft.read(Machine::auth_enabled) {
                return Err(from_refusal(&AuthRefusal::NotEnabled.into()));
            }
        }
        let AuthenticateRequest { name, password } = request.into_inner();
        let found = self.raft.authenticate(&name, &password, from).await;
        let (token, revision) = found.map_err(|error| from_raft(&error))?;
        Ok(Response::new(AuthenticateResponse { header: Some(header(&self.raft, revision)), token }))
    }

    /// As in etcd, a user created without `no_password` has a password, even if it is empty.
    async fn user_add(&self, request: Request<AuthUserAddRequest>) -> RpcResult<AuthUserAddResponse> {
        let requester = Requester::of(&request);
        let AuthUserAddRequest { name, password, options, .. } = request.into_inner();
        self.permit_root(&requester).await?;
        let no_password = options.is_some_and(|options| options.no_password);
        let password_hash = if no_password { None } else { Some(password::hash(password).await?) };
        let header = self.change(&requester, AuthCommand::UserAdd { name, password_hash }).await?;
        Ok(Response::new(AuthUserAddResponse { header }))
    }

    async fn user_get(&self, request: Request<AuthUserGetRequest>) -> RpcResult<AuthUserGetResponse> {
        let (requester, name) = (Requester::of(&request), request.into_inner().name);
        let read = |machine: &Machine| {
            let user = machine.auth_user(&name).ok_or(AuthRefusal::UserNotFound)?;
            Ok(user.roles.iter().cloned().collect())
        };
        let (roles, header) = self.read(&requester, Access::User(&name), read).await?;
        Ok(Response::new(AuthUserGetResponse { header, roles }))
    }

    async fn user_list(&self, request: Request<AuthUserListRequest>) -> RpcResult<AuthUserListResponse> {
        let read = |machine: &Machine| Ok(machine.auth_users().map(|(name, _)| name.clone()).collect());
        let (users, header) = self.read(&Requester::of(&request), Access::Root, read).await?;
        Ok(Response::new(AuthUserListResponse { header, users }))
    }

    async fn user_delete(&self, request: Request<AuthUserDeleteRequest>) -> RpcResult<AuthUserDeleteResponse> {
        let (requester, name) = (Requester::of(&request), request.into_inner().name);
        let header = self.change(&requester, AuthCommand::UserDelete { name }).await?;
        Ok(Response::new(AuthUserDeleteResponse { header }))
    }

    async fn user_change_password(
        &self,
        request: Request<AuthUserChangePasswordRequest>,
    ) -> RpcResult<AuthUserChangePasswordResponse> {
        let requester = Requester::of(&request);
        let AuthUserChangePasswordRequest { name, password, hashed_password } = request.into_inner();
        self.permit_root(&requester).await?;
        let password_hash = changed_hash(&password, &hashed_password).await?;
        let header = self.change(&requester, AuthCommand::UserPassword { name, password_hash }).await?;
        Ok(Response::new(AuthUserChangePasswordResponse { header }))
    }

    async fn user_grant_role(
        &self,
        request: Request<AuthUserGrantRoleRequest>,
    ) -> RpcResult<AuthUserGrantRoleResponse> {
        let requester = Requester::of(&request);
        let AuthUserGrantRoleRequest { user, role } = request.into_inner();
        let header = self.change(&requester, AuthCommand::UserGrant { user, role }).await?;
        Ok(Response::new(AuthUserGrantRoleResponse { header }))
    }

    async fn user_revoke_role(
        &self,
        request: Request<AuthUserRevokeRoleRequest>,
    ) -> RpcResult<AuthUserRevokeRoleResponse> {
        let requester = Requester::of(&request);
        let AuthUserRevokeRoleRequest { name, role } = request.into_inner();
        let header = self.change(&requester, AuthCommand::UserRevoke { user: name, role }).await?;
        Ok(Response::new(AuthUserRevokeRoleResponse { header }))
    }

    async fn role_add(&self, request: Request<AuthRoleAddRequest>) -> RpcResult<AuthRoleAddResponse> {
        let (requester, role) = (Requester::of(&request), request.into_inner().name);
        let header = self.change(&requester, AuthCommand::RoleAdd { role }).await?;
        Ok(Response::new(AuthRoleAddResponse { header }))
    }

    async fn role_get(&self, request: Request<AuthRoleGetRequest>) -> RpcResult<AuthRoleGetResponse> {
        let (requester, role) = (Requester::of(&request), request.into_inner().role);
        let read = |machine: &Machine| machine.auth_role(&role).ok_or(AuthRefusal::RoleNotFound);
        let (permissions, header) = self.read(&requester, Access::Role(&role), read).await?;
        Ok(Response::new(AuthRoleGetResponse { header, perm: permissions.into_iter().map(to_wire).collect() }))
    }

    async fn role_list(&self, request: Request<AuthRoleListRequest>) -> RpcResult<AuthRoleListResponse> {
        let read = |machine: &Machine| Ok(machine.auth_roles().cloned().collect());
        let (roles, header) = self.read(&Requester::of(&request), Access::Root, read).await?;
        Ok(Response::new(AuthRoleListResponse { header, roles }))
    }

    async fn role_delete(&self, request: Request<AuthRoleDeleteRequest>) -> RpcResult<AuthRoleDeleteResponse> {
        let (requester, role) = (Requester::of(&request), request.into_inner().role);
        let header = self.change(&requester, AuthCommand::RoleDelete { role }).await?;
        Ok(Response::new(AuthRoleDeleteResponse { header }))
    }

    async fn role_grant_permission(
        &self,
        request: Request<AuthRoleGrantPermissionRequest>,
    ) -> RpcResult<AuthRoleGrantPermissionResponse> {
        let requester = Requester::of(&request);
        let AuthRoleGrantPermissionRequest { name, perm } = request.into_inner();
        let given = perm.ok_or_else(|| from_refusal(&AuthRefusal::PermissionNotGiven.into()))?;
        let permission = Permission { kind: to_kind(given.perm_type)?, key: given.key, range_end: given.range_end };
        let header = self.change(&requester, AuthCommand::RoleGrant { role: name, permission }).await?;
        Ok(Response::new(AuthRoleGrantPermissionResponse { header }))
    }

    async fn role_revoke_permission(
        &self,
        request: Request<AuthRoleRevokePermissionRequest>,
    ) -> RpcResult<AuthRoleRevokePermissionResponse> {
        let requester = Requester::of(&request);
        let AuthRoleRevokePermissionRequest { role, key, range_end } = request.into_inner();
        let header = self.change(&requester, AuthCommand::RoleRevoke { role, key, range_end }).await?;
        Ok(Response::new(AuthRoleRevokePermissionResponse { header }))
    }
}
