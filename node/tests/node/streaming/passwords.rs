//! Password hashes: limits on their cost, so that a node can check many sources quickly after a failover.

use autoradio_machine::MountName;
use autoradio_proto::etcd::etcdserverpb::{PutRequest as Put, kv_client::KvClient};

use super::*;

/// A generated password. `OLD` is its hash in the previous format.
const PASSWORD: &str = "GPCqrVxyZ234679abcde";
const OLD: &str = "$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHRzYWx0c2FsdA$+pC273jjaO8iEa7o3rB7S35EwOA5q8Izk99ytKWvWiM";

fn mount(hash: &str) -> String {
    format!(r#"{{"username":"source","password_hash":"{hash}","public":false}}"#)
}

fn hash_of(context: &Context, name: &str) -> String {
    let name = MountName::parse(name).expect("it is a name");
    context.raft.catalog().mounts.get(&name).map_or_else(String::new, |mount| mount.password_hash.clone())
}

/// Regression test: a user with rights to one mount stored a hash that occupied a core forever, which locked out all
/// sources.
#[tokio::test(flavor = "multi_thread")]
async fn expensive_hash_is_rejected_and_a_stored_one_blocks_nothing() {
    const ENDLESS: &str =
        "$argon2id$v=19$m=65536,t=4294967295,p=1$c2FsdHNhbHRzYWx0$U6N4zi1ZdRFb4wC3QrUB+0ZfncoeTXGKW9dp1Z7lhLg";
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mut client = KvClient::connect(context.config.client_urls[0].clone()).await.unwrap();
    let put = Put { key: "autoradio/mounts/bad".into(), value: mount(ENDLESS).into(), ..Put::default() };
    let refused = client.put(put).await.unwrap_err();
    assert!(refused.message().contains("costs too much to check"), "{refused}");
    // Store the hash directly, as if it predated the check.
    crate::support::put(context, "autoradio/mounts/bad", &mount(ENDLESS)).await;
    for _ in 0..4 {
        let guess = "PUT /bad HTTP/1.0\r\nAuthorization: Basic c291cmNlOng=\r\nContent-Type: audio/mpeg\r\n\r\n";
        assert!(round_trip(context, guess).await.starts_with("HTTP/1.0 401 "));
    }
    let mounted = create(context, "/live", MountSettings::default()).await;
    source(context, &mounted, "/live", "").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_hash_of_a_generated_password_is_upgraded_at_login() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    create(context, "/new", MountSettings::default()).await;
    assert!(hash_of(context, "/new").starts_with("$pbkdf2-sha256$i=1,"), "checked at once");
    crate::support::put(context, "autoradio/mounts/old", &mount(OLD)).await;
    let mounted = MountLogin { login: basic_authorization("source", PASSWORD) };
    let mut sender = source(context, &mounted, "/old", "").await;
    eventually("it is renewed", async || hash_of(context, "/old").starts_with("$pbkdf2-sha256$").then_some(())).await;
    sender.write_all(b"one;").await.unwrap();
    let (mut stream, _) = listener(context, "/old", "").await;
    assert_eq!(read_to(&mut stream, ";").await, "one;", "the source stays on air");
    drop(sender);
    eventually("it has gone", async || context.raft.catalog().origins.is_empty().then_some(())).await;
    source(context, &mounted, "/old", "").await;
    cluster.shutdown().await;
}
