//! The Icecast and SHOUTcast admin pages that control panels use. The tests request them from one node, while the
//! sources and listeners are on another.

use autoradio_proto::admin::{AddUserRequest, SetAuthRequest, people_client::PeopleClient};

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn panel_shows_and_controls_its_mount_across_nodes() {
    let cluster = Cluster::start(2).await;
    let (here, there) = (cluster.context(0), cluster.context(1));
    let a = create(here, "/a", MountSettings { sid: Some(1), ..Default::default() }).await;
    let b = create(here, "/b", MountSettings::default()).await;
    let (mut to_a, mut to_b) = (source(there, &a, "/a", "").await, source(there, &b, "/b", "").await);
    to_a.write_all(&mp3("A;").repeat(9)).await.unwrap();
    to_b.write_all(&mp3("B;").repeat(9)).await.unwrap();
    let (mut stream, _) = listener(there, "/a", "User-Agent: <Test>\r\n").await;
    wait_for_page(here, &a, "/admin.cgi?mode=updinfo&song=R%26B", "successful").await;
    for (page, text) in [
        ("/admin/stats", "<listeners>1</listeners><listenurl>"),
        ("/admin/stats.xml", "<title>R&amp;B</title>"),
        ("/admin/listmounts", r#"<source mount="/a"><fallback></fallback><listeners>1</listeners>"#),
        ("/admin/listclients?mount=/a", "<IP>127.0.0.1</IP><UserAgent>&lt;Test&gt;</UserAgent>"),
        ("/admin.cgi?mode=viewxml", "<LISTENER><HOSTNAME>127.0.0.1</HOSTNAME>"),
        ("/stats?sid=1", "<CURRENTLISTENERS>1</CURRENTLISTENERS>"),
        ("/7.html", "<body>1,1,1,2000,1,128,R&B</body>"),
        ("/currentsong", "\r\n\r\nR&B"),
        ("/admin/moveclients?mount=/a&destination=/b", "Clients moved"),
    ] {
        wait_for_page(here, &a, page, text).await;
    }
    assert!(read_to(&mut stream, "B;").await.ends_with("B;"), "in the same connection");
    let list = get_as(here, &b, "/admin/listclients?mount=/b").await;
    let id = list.split("<ID>").nth(1).and_then(|rest| rest.split('<').next()).expect(&list);
    wait_for_page(here, &a, &format!("/admin/killclient?mount=/a&id={id}"), "not found").await;
    wait_for_page(here, &b, &format!("/admin/killclient?mount=/b&id={id}"), "removed").await;
    read_to(&mut stream, "never").await;
    wait_for_page(here, &a, "/admin/killsource?mount=/a", "Source Removed").await;
    assert_eq!(read_to(&mut to_a, "never").await, "");
    wait_for_page(here, &a, "/admin/fallbacks?mount=/a&fallback=file:nope", "no file nope").await;
    let browser = MountLogin { login: format!("{}\r\nUpgrade-Insecure-Requests: 1", a.login) };
    wait_for_page(here, &browser, "/admin/killsource?mount=/a", "links on web pages").await;
    wait_for_page(here, &a, "/admin/fallbacks?mount=/a&fallback=/b", "Fallback configured").await;
    assert_eq!(here.raft.catalog().mounts.values().next().unwrap().fallback, ["/b".parse().unwrap()]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn password_grants_access_only_to_its_own_mounts() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live", MountSettings::default()).await;
    let other = create(context, "/dj/x", MountSettings::default()).await;
    let mut senders = [source(context, &mounted, "/live", "").await, source(context, &other, "/dj/x", "").await];
    for sender in &mut senders {
        sender.write_all(b"one;").await.unwrap();
    }
    let mut people = PeopleClient::connect(context.config.client_urls[0].clone()).await.unwrap();
    let mut add = async |name: &str, role: &str, prefix: &str| {
        let request =
            AddUserRequest { name: name.into(), role: role.into(), prefix: prefix.into(), ..Default::default() };
        let password = people.add_user(request).await.unwrap().into_inner().password;
        MountLogin { login: basic_authorization(name, password) }
    };
    let (owner, operator) = (add("root", "owner", "").await, add("anna", "operator", "/dj/").await);
    people.set_auth(SetAuthRequest { enabled: true }).await.unwrap();
    let nobody = MountLogin { login: String::new() };
    for (who, mounts, status) in
        [(&nobody, 0, " 401 "), (&other, 1, " 401 "), (&operator, 1, " 403 "), (&owner, 2, " 200 ")]
    {
        assert_eq!(get_as(context, who, "/admin/stats").await.matches("<source ").count(), mounts);
        for page in ["/admin/listclients?", "/admin.cgi?mode=viewxml&", "/admin/killsource?"] {
            let answer = get_as(context, who, &format!("{page}mount=/live")).await;
            assert!(answer.contains(status), "{page}: {answer}");
        }
    }
    for who in [&other, &operator] {
        for page in ["/admin/fallbacks?mount=/dj/x&fallback=/live", "/admin/moveclients?mount=/dj/x&destination=/live"]
        {
            let answer = get_as(context, who, page).await;
            assert!(answer.contains(" 403 ") && answer.contains("using /live"), "{page}: {answer}");
        }
    }
    wait_for_page(context, &owner, "/admin/fallbacks?mount=/dj/x&fallback=/live", "Fallback configured").await;
    let moved = get_as(context, &other, "/admin/moveclients?mount=/dj/x&destination=/live").await;
    assert!(!moved.contains(" 403 "), "the mount's own fallback: {moved}");
    let linked = MountLogin { login: format!("{}\r\nSec-Fetch-Site: cross-site", owner.login) };
    assert!(get_as(context, &linked, "/admin/killsource?mount=/dj/x").await.contains(" 403 "));
    cluster.shutdown().await;
}
