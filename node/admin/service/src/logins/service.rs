//! The `Logins` service: `radioctl api-token` and `radioctl console`. Only owners may call it.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    AuthCommand, AuthRefusal, CallerIdentity, Command, Machine, Refusal, SharedMap,
    login::{ApiToken, Link, LoginCommand, SecretHash, Subject},
};
use autoradio_proto::{
    admin::{
        ApiTokenInfo, CreateApiTokenReply, CreateApiTokenRequest, CreateConsoleLinkReply, CreateConsoleLinkRequest,
        ListApiTokensReply, ListApiTokensRequest, RevokeApiTokenReply, RevokeApiTokenRequest, logins_server::Logins,
    },
    failure,
};
use autoradio_text::{Action, advise};
use tonic::{Request, Response, Status};

use super::{
    console_url::{self, ConsoleUrl},
    end_ms, prepare_to_issue,
    secret::{Secret, SecretKind},
};
use crate::{
    context::{Context, NodeHandle},
    error::{from_raft, from_refusal},
    mounts,
    roles::{self, Role},
    service::AdminService,
};

/// How long a login link is valid.
const LINK_LIFETIME: Duration = Duration::from_secs(15 * 60);
/// The longest name of an API token, in bytes. Names are shown in tables.
const NAME_BYTES_MAX: usize = 64;
/// The longest lifetime of an API token that expires: ten years.
const VALID_S_MAX: u64 = 3_660 * 86_400;

/// Issues API tokens and console links.
pub struct LoginsService {
    admin: AdminService,
}

impl LoginsService {
    /// Creates the service. Its calls fail while the daemon has no running node.
    #[must_use]
    pub fn new(node: NodeHandle) -> Self {
        Self { admin: AdminService::new(node) }
    }

    /// Returns the node's context and the caller's identity, if the caller is an owner.
    async fn for_issuer(&self, caller: &Requester) -> Result<(Context, CallerIdentity), Status> {
        let context = self.admin.for_owner(caller).await?;
        prepare_to_issue(&context.raft).await?;
        let who = context.raft.identify(caller).await.map_err(|refusal| from_refusal(&refusal))?;
        Ok((context, who))
    }
}

async fn propose(context: &Context, caller: &Requester, command: LoginCommand) -> Result<(), Status> {
    context.raft.propose_as(caller, Command::Login(command)).await.map(drop).map_err(|error| from_raft(&error))
}

/// Creates the etcd role that a token refers to, unless it is already complete.
async fn define_role(context: &Context, caller: &Requester, role: &Role) -> Result<(), Status> {
    context.raft.read(|machine| role.check_not_deleted(machine)).map_err(failure::invalid)?;
    let commands = context.raft.read(|machine| role.missing_definition(machine));
    if commands.is_empty() {
        return Ok(());
    }
    match context.raft.propose_as(caller, Command::Auth(AuthCommand::All(commands))).await {
        // Another client has just created the same role.
        Err(error) if error.refusal() == Some(&Refusal::Auth(AuthRefusal::RoleExists)) => Ok(()),
        result => result.map(drop).map_err(|error| from_raft(&error)),
    }
}

fn check_name_is_free(context: &Context, name: &str) -> Result<(), Status> {
    let now_ms = context.raft.clock().now_ms();
    let has_name = |token: &ApiToken| token.name == name && token.expires_ms.is_none_or(|end_ms| now_ms < end_ms);
    if !name.is_empty() && context.raft.catalog().logins.tokens.values().any(|token| has_name(token)) {
        let reason =
            autoradio_text::invalid!("an API token named {name} already exists; revoke it, or choose another name");
        return Err(failure::exists(reason.in_field("name")));
    }
    Ok(())
}

fn check_token_request(name: &str, valid_s: u64) -> Result<(), Status> {
    autoradio_machine::check_addressable(name).map_err(failure::invalid)?;
    if name.len() > NAME_BYTES_MAX || name.chars().any(char::is_control) {
        let text = format!("a token's name must have at most {NAME_BYTES_MAX} bytes and no control characters");
        return Err(failure::invalid(text));
    }
    if valid_s > VALID_S_MAX {
        return Err(failure::invalid("a token that expires must expire within 10 years"));
    }
    Ok(())
}

fn info(hash: &SecretHash, token: &ApiToken) -> ApiTokenInfo {
    let (role, prefixes) = roles::summary([&token.role]);
    ApiTokenInfo {
        id: hash.short_id().to_owned(),
        name: token.name.clone(),
        role: role.to_owned(),
        prefix: prefixes.into_iter().next().unwrap_or_default(),
        created_by: token.created_by.clone(),
        created_ms: token.created_ms,
        expires_ms: token.expires_ms.unwrap_or(0),
    }
}

/// Finds a token by its id, or else by its name.
fn find_token<'a>(
    tokens: &'a SharedMap<SecretHash, Arc<ApiToken>>,
    id: &str,
) -> Result<(&'a SecretHash, &'a Arc<ApiToken>), Status> {
    if let Some(found) = tokens.iter().find(|(hash, _)| hash.short_id() == id) {
        return Ok(found);
    }
    let mut named = tokens.iter().filter(|(_, token)| !id.is_empty() && token.name == id);
    match (named.next(), named.next()) {
        (Some(found), None) => Ok(found),
        (Some(_), Some(_)) => {
            Err(failure::invalid(advise!(Action::ListApiTokens, "several API tokens have this name, so give its id")))
        }
        // The input is not repeated, because it may be a token's secret.
        (None, _) => Err(failure::not_found(advise!(Action::ListApiTokens, "no API token has this id or name"))),
    }
}

/// The subject of a link that `who` issues. A user's link ends with that user's other sessions.
fn link_subject(machine: &Machine, who: &CallerIdentity) -> Result<Subject, Status> {
    match who {
        CallerIdentity::User { name, .. } if machine.accepts_logins() => Ok(Subject::UserLink(name.clone())),
        CallerIdentity::User { name, .. } | CallerIdentity::Trusted { name } => Ok(Subject::OwnerLink(name.clone())),
        CallerIdentity::Nobody => Ok(Subject::OwnerLink("owner".into())),
        // The link's session would outlive the login that issued it.
        CallerIdentity::Login { .. } | CallerIdentity::Panel { .. } => {
            Err(Status::permission_denied("only radioctl console can create a login link"))
        }
    }
}

#[tonic::async_trait]
impl Logins for LoginsService {
    async fn create_api_token(
        &self,
        request: Request<CreateApiTokenRequest>,
    ) -> Result<Response<CreateApiTokenReply>, Status> {
        let caller = Requester::of(&request);
        let CreateApiTokenRequest { name, role, prefix, valid_s } = request.into_inner();
        let (context, who) = self.for_issuer(&caller).await?;
        check_token_request(&name, valid_s)?;
        let role = Role::parse(&role, &prefix).map_err(failure::invalid)?;
        check_name_is_free(&context, &name)?;
        define_role(&context, &caller, &role).await?;
        let (secret, created_ms) = (Secret::generate(SecretKind::ApiToken)?, context.raft.clock().now_ms());
        let expires_ms = (valid_s > 0).then(|| end_ms(created_ms, Duration::from_secs(valid_s)));
        let token = ApiToken { name, role: role.name(), created_by: who.name().to_owned(), created_ms, expires_ms };
        let (hash, secret) = (secret.hash(), secret.as_str().to_owned());
        let reply = CreateApiTokenReply { token: Some(info(&hash, &token)), secret };
        propose(&context, &caller, LoginCommand::CreateToken { hash, token }).await?;
        Ok(Response::new(reply))
    }

    async fn list_api_tokens(
        &self,
        request: Request<ListApiTokensRequest>,
    ) -> Result<Response<ListApiTokensReply>, Status> {
        let context = self.admin.for_owner(&Requester::of(&request)).await?;
        let catalog = mounts::latest(&context.raft).await;
        let mut tokens: Vec<_> = catalog.logins.tokens.iter().map(|(hash, token)| info(hash, token)).collect();
        tokens.sort_by_key(|token| token.created_ms);
        Ok(Response::new(ListApiTokensReply { tokens }))
    }

    async fn revoke_api_token(
        &self,
        request: Request<RevokeApiTokenRequest>,
    ) -> Result<Response<RevokeApiTokenReply>, Status> {
        let (caller, id) = (Requester::of(&request), request.into_inner().id);
        let context = self.admin.for_owner(&caller).await?;
        let catalog = mounts::current(&context.raft).await?;
        let (hash, token) = find_token(&catalog.logins.tokens, &id)?;
        propose(&context, &caller, LoginCommand::Remove(vec![hash.clone()])).await?;
        Ok(Response::new(RevokeApiTokenReply { token: Some(info(hash, token)) }))
    }

    async fn create_console_link(
        &self,
        request: Request<CreateConsoleLinkRequest>,
    ) -> Result<Response<CreateConsoleLinkReply>, Status> {
        let caller = Requester::of(&request);
        let (context, who) = self.for_issuer(&caller).await?;
        let subject = context.raft.read(|machine| link_subject(machine, &who))?;
        let ConsoleUrl { base, advice } = console_url::choose(&context).await?;
        let (secret, expires_ms) =
            (Secret::generate(SecretKind::Link)?, end_ms(context.raft.clock().now_ms(), LINK_LIFETIME));
        let link = Link { subject, expires_ms };
        propose(&context, &caller, LoginCommand::CreateLink { hash: secret.hash(), link }).await?;
        let url = format!("{base}/admin/#link={}", secret.as_str());
        Ok(Response::new(CreateConsoleLinkReply { url, expires_ms, advice }))
    }
}
