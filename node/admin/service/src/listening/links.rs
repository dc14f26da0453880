//! Signs links, and manages the secret with which they are signed.

use std::ops::RangeInclusive;

use autoradio_access::link;
use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Audio, AudioCaller, Command, CompareResult, CompareTarget, LINK_KEY, Level, LinkKey, MountName, Op, PutRequest,
    Right, TxnRequest, UniqueId, login::LoginCommand,
};
use autoradio_proto::{
    admin::{CreateLinkReply, LinkSecretRequest},
    failure,
};
use data_encoding::HEXLOWER;
use tonic::Status;

use super::conflict;
use crate::{
    context::Context,
    error::{from_raft, from_refusal, no_mount},
    mounts::{compare, current},
    replies,
    service::view_now,
};

/// For how long a link may be valid: one second to ten years.
const VALID_S: RangeInclusive<u64> = 1..=3_660 * 86_400;
/// The number of random bytes in a generated secret. It equals the output size of the signature's hash function.
const SECRET_BYTES: usize = 32;

pub(crate) async fn create(
    context: &Context,
    caller: &Requester,
    mount: &MountName,
    valid_s: u64,
) -> Result<CreateLinkReply, Status> {
    if !VALID_S.contains(&valid_s) {
        return Err(failure::invalid("a link must be valid for 1 second to 10 years"));
    }
    let raft = &context.raft;
    // Signing changes nothing, so a node without a majority signs with the secret that it knows.
    let catalog = if raft.has_majority() { current(raft).await? } else { raft.catalog() };
    let ruling = catalog.ruling_mounts(mount);
    if ruling.is_empty() {
        return Err(no_mount(mount.as_str()));
    }
    // A link satisfies the rules of the mount's sources too, so it gives away their audio.
    let reach = raft.read_as(caller, |machine, who| {
        let account = AudioCaller::Account(machine, who);
        catalog.permit_audio(account, Audio::Live(mount)).map_err(|refusal| refusal.on(mount))?;
        let is_usable = |(name, _): &&(&MountName, _)| {
            *name == mount || machine.permit_right(who, mount, &Right::PassOnAudio(name.to_string())).is_ok()
        };
        let user = machine.as_maker(who).user.filter(|_| machine.level() >= Level::ELEVENTH);
        Ok(((!machine.is_owner(who)).then(|| ruling.iter().take_while(is_usable).count()), user))
    });
    let (reach, user) = reach.await.map_err(|refusal| from_refusal(&refusal))?;
    let maker = match user {
        Some(user) => Some(maker_id(raft, caller, mount, &user).await?),
        None => None,
    };
    let ids: Vec<_> = ruling.iter().take(reach.unwrap_or(usize::MAX)).map(|(name, _)| catalog.mount_id(name)).collect();
    let key = match &catalog.link_key {
        Some(key) => key.clone(),
        None => ensure_secret(raft).await?,
    };
    let expires_s = raft.clock().now_ms().div_ceil(1_000) + valid_s;
    let query = link::LinkKey::new(key.as_str()).sign(&link::with_maker(link::subject(mount, &ids), maker), expires_s);
    let query = query + &maker.map(|id| id.to_string()).unwrap_or_default();
    let url = replies::urls(&view_now(context), mount).into_iter().next();
    let url = url.ok_or_else(|| Status::unavailable("no server has opened its HTTP port yet; try again"))?;
    let private = ruling.iter().any(|(_, settings)| settings.private);
    Ok(CreateLinkReply { expires_ms: expires_s * 1_000, private, ..signed_urls(&url, mount, query) })
}

/// The id of a user's links to a mount. The first link needs a majority, to store it.
async fn maker_id(raft: &RaftHandle, caller: &Requester, mount: &MountName, user: &str) -> Result<UniqueId, Status> {
    let stored = || raft.read(|machine| machine.logins().link_id(mount, user));
    if let Some(id) = stored() {
        return Ok(id);
    }
    let id = UniqueId(getrandom::u64().map_err(|error| Status::internal(error.to_string()))?);
    let start = Command::Login(LoginCommand::StartLinks { mount: mount.clone(), id });
    raft.propose_as(caller, start).await.map_err(|error| from_raft(&error))?;
    stored().ok_or_else(|| conflict("link"))
}

/// Builds the reply with the mount's signed URLs. `url` is the mount's stream URL.
fn signed_urls(url: &str, mount: &MountName, query: String) -> CreateLinkReply {
    let server = url.strip_suffix(mount.as_str()).unwrap_or(url);
    let parameter: String = url::form_urlencoded::byte_serialize(mount.as_str().as_bytes()).collect();
    CreateLinkReply {
        stream_url: format!("{url}?{query}"),
        hls_url: format!("{url}.m3u8?{query}"),
        playlist_url: format!("{url}.m3u?{query}"),
        player_url: format!("{server}/player.html?mount={}&{query}", parameter.replace("%2F", "/")),
        query,
        ..CreateLinkReply::default()
    }
}

/// Returns the link secret. If the request asks for a new secret, replaces it first.
pub(crate) async fn secret(
    raft: &RaftHandle,
    caller: &Requester,
    request: LinkSecretRequest,
) -> Result<LinkKey, Status> {
    let key = match (request.replace, request.secret.as_str()) {
        (false, "") => return ensure_secret(raft).await,
        (false, _) => return Err(failure::invalid("a new secret was given without the replace option")),
        (true, "") => generate()?,
        (true, secret) => LinkKey::parse(secret).map_err(failure::invalid)?,
    };
    raft.propose_as(caller, Command::Put(put(&key))).await.map_err(|error| from_raft(&error))?;
    Ok(key)
}

/// Returns the secret, and creates it if the cluster has none.
pub(super) async fn ensure_secret(raft: &RaftHandle) -> Result<LinkKey, Status> {
    if let Some(key) = current(raft).await?.link_key {
        return Ok(key);
    }
    let txn = TxnRequest {
        compare: vec![compare(LINK_KEY.into(), CompareResult::Equal, CompareTarget::Create(0))],
        success: vec![Op::Put(put(&generate()?))],
        failure: vec![],
    };
    raft.propose(Command::Txn(txn)).await.map_err(|error| from_raft(&error))?;
    // Read the secret back, because another node may have created it first.
    current(raft).await?.link_key.ok_or_else(|| conflict("link secret"))
}

fn generate() -> Result<LinkKey, Status> {
    let mut bytes = [0; SECRET_BYTES];
    getrandom::fill(&mut bytes)
        .map_err(|error| Status::internal(format!("cannot generate the link secret: {error}")))?;
    LinkKey::parse(&HEXLOWER.encode(&bytes)).map_err(Status::internal)
}

fn put(key: &LinkKey) -> PutRequest {
    PutRequest { key: LINK_KEY.into(), value: key.as_str().to_owned().into(), ..PutRequest::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_url_carries_the_query() {
        let urls = signed_urls("http://radio.test:81/r&b/a.mp3", &"/r&b/a.mp3".parse().unwrap(), "q=1".into());
        assert_eq!(urls.stream_url, "http://radio.test:81/r&b/a.mp3?q=1");
        assert_eq!(urls.hls_url, "http://radio.test:81/r&b/a.mp3.m3u8?q=1");
        assert_eq!(urls.playlist_url, "http://radio.test:81/r&b/a.mp3.m3u?q=1");
        assert_eq!(urls.player_url, "http://radio.test:81/player.html?mount=/r%26b/a.mp3&q=1");
    }
}
