//! The `Passwords` service: `radioctl user invite`, `user set-password`, `dj invite` and `dj reset-password`.

use std::time::Duration;

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Access, AuthRefusal, Command, Machine, Refusal,
    login::{DjInvitation, Grant, Invitation, LoginCommand, Proof, SecretHash},
};
use autoradio_proto::{
    admin::{
        DjReply, InvitationInfo, InviteDjRequest, InviteUserReply, InviteUserRequest, ListInvitationsReply,
        ListInvitationsRequest, ResetDjPasswordRequest, SetUserPasswordReply, SetUserPasswordRequest,
        passwords_server::Passwords,
    },
    failure,
};
use tonic::{Request, Response, Status};

use super::{
    console_url::{self, ConsoleUrl},
    end_ms, passwords,
    secret::{Secret, SecretKind},
};
use crate::{
    djs,
    error::{from_raft, from_refusal},
    grants::maker_name,
    mounts,
    service::{self, AdminService},
    users,
};

/// How long an invitation is valid. A volunteer may read their mail only once a week.
const INVITATION_LIFETIME: Duration = Duration::from_secs(7 * 86_400);

/// The stored hash of a user's password.
fn password_hash(machine: &Machine, name: &str) -> Result<String, Status> {
    let user = machine.auth_user(name).ok_or_else(|| from_refusal(&Refusal::Auth(AuthRefusal::UserNotFound)))?;
    user.password_hash.clone().ok_or_else(|| users::has_no_password(name))
}

/// Stores the invitation that `command` builds from a secret's hash and an expiry time, and returns its link.
async fn invite(
    raft: &RaftHandle,
    caller: &Requester,
    ConsoleUrl { base, advice }: ConsoleUrl,
    name: &str,
    command: impl FnOnce(SecretHash, u64) -> LoginCommand,
) -> Result<InviteUserReply, Status> {
    let secret = Secret::generate(SecretKind::Invitation)?;
    let expires_ms = end_ms(raft.clock().now_ms(), INVITATION_LIFETIME);
    let command = Command::Login(command(secret.hash(), expires_ms));
    raft.propose_as(caller, command).await.map_err(|error| from_raft(&error))?;
    let user: String = url::form_urlencoded::byte_serialize(name.as_bytes()).collect();
    let url = format!("{base}/admin/#invitation={}&user={user}", secret.as_str());
    let created_by = maker_name(&raft.catalog(), &Grant::Invitation(secret.hash()));
    Ok(InviteUserReply { invitation: Some(InvitationInfo { name: name.into(), expires_ms, created_by }), url, advice })
}

#[tonic::async_trait]
impl Passwords for AdminService {
    async fn invite_user(&self, request: Request<InviteUserRequest>) -> Result<Response<InviteUserReply>, Status> {
        let (caller, InviteUserRequest { name, role, prefix }) = (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&caller).await?;
        mounts::current(&context.raft).await?;
        let console = console_url::choose(&context).await?;
        let is_new = !role.is_empty() || !prefix.is_empty();
        if is_new {
            // Nobody learns the generated password, so the link is the only way in.
            users::add(&context, &caller, &name, &role, &prefix).await?;
        } else {
            context.raft.read(|machine| password_hash(machine, &name))?;
        }
        let command =
            |hash, expires_ms| LoginCommand::Invite { hash, invitation: Invitation { user: name.clone(), expires_ms } };
        match invite(&context.raft, &caller, console, &name, command).await {
            Err(status) if is_new => Err(failure::after(&format!("the user {name} is added"), &status)),
            invited => invited.map(Response::new),
        }
    }

    async fn invite_dj(&self, request: Request<InviteDjRequest>) -> Result<Response<InviteUserReply>, Status> {
        let (caller, InviteDjRequest { mount, name }) = (Requester::of(&request), request.into_inner());
        let mount = service::parse(&mount)?;
        let context = self.for_mount(&caller, &mount).await?;
        if !mounts::get(&context.raft, &mount).await?.0.djs.contains_key(&name) {
            return Err(djs::no_dj(&mount, &name));
        }
        let console = console_url::choose(&context).await?;
        let command = |hash, expires_ms| LoginCommand::InviteDj {
            hash,
            invitation: DjInvitation { mount, name: name.clone(), expires_ms },
        };
        invite(&context.raft, &caller, console, &name, command).await.map(Response::new)
    }

    async fn list_invitations(
        &self,
        request: Request<ListInvitationsRequest>,
    ) -> Result<Response<ListInvitationsReply>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        let (catalog, now_ms) = (mounts::latest(&context.raft).await, context.raft.clock().now_ms());
        let open = catalog.logins.invitations.iter().filter(|(_, it)| now_ms < it.expires_ms);
        let invitations = Vec::from_iter(open.map(|(hash, it)| {
            let created_by = maker_name(&catalog, &Grant::Invitation(hash.clone()));
            InvitationInfo { name: it.user.clone(), expires_ms: it.expires_ms, created_by }
        }));
        Ok(Response::new(ListInvitationsReply { invitations }))
    }

    async fn set_user_password(
        &self,
        request: Request<SetUserPasswordRequest>,
    ) -> Result<Response<SetUserPasswordReply>, Status> {
        let (caller, SetUserPasswordRequest { name, password }) = (Requester::of(&request), request.into_inner());
        let raft = self.context()?.raft;
        mounts::current(&raft).await?;
        let read = |machine: &Machine, who: &_| {
            machine.permit(who, Access::User(&name)).map(|()| password_hash(machine, &name))
        };
        let current = raft.read_as(&caller, read).await.map_err(|refusal| from_refusal(&refusal))??;
        let proof = Proof::Password(SecretHash::of(&current));
        passwords::choose(&raft, &caller, &name, &password, proof).await?.ok_or_else(passwords::changed_meanwhile)?;
        Ok(Response::new(SetUserPasswordReply {}))
    }

    async fn reset_dj_password(&self, request: Request<ResetDjPasswordRequest>) -> Result<Response<DjReply>, Status> {
        let (caller, ResetDjPasswordRequest { mount, name: dj, password }) =
            (Requester::of(&request), request.into_inner());
        let name = service::parse(&mount)?;
        let context = self.for_mount(&caller, &name).await?;
        let (password, hash) = passwords::new_password(passwords::Holder::Person(&dj), password).await?;
        let mount = mounts::try_change(&context, &caller, &name, |mount| {
            mount.djs.get_mut(&dj).ok_or_else(|| djs::no_dj(&name, &dj))?.password_hash.clone_from(&hash);
            Ok(())
        });
        let mount = mount.await?;
        let dj = djs::list(&context, &name, &mount).await.into_iter().find(|it| it.name == dj);
        Ok(Response::new(DjReply { dj, password, mount: Some(service::info(&context, &name, &mount)) }))
    }
}
