//! Console sessions, login links and API tokens in a running cluster.

use std::net::{IpAddr, Ipv4Addr};

use autoradio_admin::logins::{
    LoginKind, authenticate_bearer, authenticate_cookie, authenticate_ticket, log_in_with_link, log_in_with_password,
    log_out,
};
use autoradio_cluster::peer::endpoint;
use autoradio_launcher::Settled;
use autoradio_machine::{Access, Command, DeleteRequest};
use autoradio_proto::admin::{
    AddUserRequest, AuditRequest, CreateApiTokenRequest, CreateConsoleLinkRequest, CreateDjRequest, DeleteDjRequest,
    DjInfo, ListApiTokensRequest, RevokeApiTokenRequest, admin_client::AdminClient, logins_client::LoginsClient,
    people_client::PeopleClient,
};
use tonic::{Code, transport::Channel};

use crate::{
    people::{code, create},
    support::Cluster,
};

const FROM: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

async fn start(nodes: usize) -> (Cluster, Channel) {
    let cluster = Cluster::start(nodes).await;
    let channel = endpoint(&cluster.configs[0].client_urls[0]).expect("it is a URL").connect_lazy();
    (cluster, channel)
}

async fn add_user(channel: &Channel, name: &str, role: &str) -> String {
    let request = AddUserRequest { name: name.into(), role: role.into(), ..Default::default() };
    PeopleClient::new(channel.clone()).add_user(request).await.expect("the user is added").into_inner().password
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_are_shared_by_all_nodes_and_outlive_the_majority() {
    let (mut cluster, channel) = start(2).await;
    let (first, second) = (cluster.context(0).raft.clone(), cluster.context(1).raft.clone());
    let mut logins = LoginsClient::new(channel.clone());
    let url = logins.create_console_link(CreateConsoleLinkRequest {}).await.unwrap().into_inner().url;
    let (_, link) = url.split_once("/admin/#link=").unwrap();
    let owner = match tokio::join!(log_in_with_link(&first, link, FROM), log_in_with_link(&second, link, FROM)) {
        (Ok(login), Err(status)) | (Err(status), Ok(login)) if status.code() == Code::Unauthenticated => login,
        both => panic!("exactly one node must accept the link: {both:?}"),
    };
    assert_eq!((owner.kind, owner.role.as_str()), (LoginKind::Link, "owner"));

    let password = add_user(&channel, "vera", "viewer").await;
    let viewer = log_in_with_password(&second, "vera", &password, None, FROM).await.unwrap();
    let ticket = viewer.ticket().unwrap().unwrap();
    let moved = authenticate_ticket(&first, &ticket, FROM).await.unwrap();
    assert_eq!((moved.secret(), moved.csrf_token()), (viewer.secret(), viewer.csrf_token()));
    log_out(&first, &moved).await.unwrap();
    cluster.settle(Settled::Writes).await;
    assert!(!viewer.is_current(&second));
    assert_eq!(code(authenticate_cookie(&second, viewer.secret().unwrap(), FROM).await), Code::Unauthenticated);
    assert_eq!(code(authenticate_bearer(&second, &ticket, FROM).await), Code::Unauthenticated);

    drop(second);
    cluster.stop(1).await;
    let owner = authenticate_bearer(&first, &owner.ticket().unwrap().unwrap(), FROM).await.unwrap();
    first.read_as(&owner.requester, |machine, who| machine.permit(who, Access::Root)).await.unwrap();
    assert!(!PeopleClient::new(channel).audit(AuditRequest::default()).await.unwrap().into_inner().entries.is_empty());
    drop(first);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn api_token_has_its_role_until_it_is_revoked() {
    let (cluster, channel) = start(1).await;
    let (raft, mut logins) = (&cluster.context(0).raft, LoginsClient::new(channel.clone()));
    let wanted =
        CreateApiTokenRequest { name: "cron".into(), role: "operator".into(), prefix: "/dj/".into(), valid_s: 0 };
    for invalid in [
        CreateApiTokenRequest { prefix: String::new(), ..wanted.clone() },
        CreateApiTokenRequest { name: "a\nb".into(), ..wanted.clone() },
        CreateApiTokenRequest { valid_s: u64::MAX, ..wanted.clone() },
    ] {
        assert_eq!(code(logins.create_api_token(invalid).await), Code::InvalidArgument);
    }
    let created = logins.create_api_token(wanted).await.unwrap().into_inner();
    let (info, secret) = (created.token.unwrap(), created.secret);
    assert_eq!(
        logins.list_api_tokens(ListApiTokensRequest {}).await.unwrap().into_inner().tokens,
        std::slice::from_ref(&info)
    );
    assert_eq!(code(authenticate_cookie(raft, &secret, FROM).await), Code::Unauthenticated);

    let login = authenticate_bearer(raft, &secret, FROM).await.unwrap();
    for (mount, is_allowed) in [("/dj/a.mp3", true), ("/live.mp3", false)] {
        AdminClient::new(channel.clone()).create_mount(create(mount)).await.unwrap();
        let delete = DeleteRequest { key: format!("autoradio/mounts{mount}").into(), ..DeleteRequest::default() };
        assert_eq!(raft.propose_as(&login.requester, Command::Delete(delete)).await.is_ok(), is_allowed, "{mount}");
    }
    logins.revoke_api_token(RevokeApiTokenRequest { id: "cron".into() }).await.unwrap();
    assert_eq!(code(authenticate_bearer(raft, &secret, FROM).await), Code::Unauthenticated);
    assert_eq!(code(logins.revoke_api_token(RevokeApiTokenRequest { id: info.id.clone() }).await), Code::NotFound);

    let audit = PeopleClient::new(channel).audit(AuditRequest::default()).await.unwrap().into_inner().entries;
    let label = format!("{} (cron)", info.id);
    assert_eq!((audit[0].action.as_str(), &audit[0].target), ("API token revoked", &label));
    assert!(audit.iter().any(|it| it.who == format!("API token {label}") && it.action == "mount deleted"));
    assert!(!format!("{audit:?}").contains(&secret));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn password_tells_a_dj_from_a_user_of_the_same_name() {
    let (cluster, channel) = start(1).await;
    let (raft, mut admin) = (&cluster.context(0).raft, AdminClient::new(channel.clone()));
    let user_password = add_user(&channel, "anna", "owner").await;
    admin.create_mount(create("/live.mp3")).await.unwrap();
    let dj = Some(DjInfo { name: "anna".into(), ..DjInfo::default() });
    let created = admin.create_dj(CreateDjRequest { mount: "/live.mp3".into(), dj, ..Default::default() }).await;
    let dj_password = created.unwrap().into_inner().password;
    let log_in =
        async |password: &str, mount: Option<&str>| log_in_with_password(raft, "anna", password, mount, FROM).await;

    let (user, dj) = (log_in(&user_password, None).await.unwrap(), log_in(&dj_password, None).await.unwrap());
    assert_eq!((user.role.as_str(), dj.role.as_str()), ("owner", "dj"));
    assert_eq!(dj.mount, Some("/live.mp3".parse().unwrap()));
    for (password, mount) in
        [("", None), (user_password.as_str(), Some("/live.mp3")), (dj_password.as_str(), Some("/b"))]
    {
        assert_eq!(code(log_in(password, mount).await), Code::Unauthenticated);
    }
    admin.delete_dj(DeleteDjRequest { mount: "/live.mp3".into(), name: "anna".into() }).await.unwrap();
    assert_eq!((user.is_current(raft), dj.is_current(raft)), (true, false));
    cluster.shutdown().await;
}
