//! Country rules, with a database that the test writes.

use autoradio_proto::admin::SetSettingRequest;

use super::*;

fn text(text: &str) -> Vec<u8> {
    [&[0x40 | u8::try_from(text.len()).expect("the text is short")], text.as_bytes()].concat()
}

fn map(entries: &[(&str, Vec<u8>)]) -> Vec<u8> {
    let start = 0xe0 | u8::try_from(entries.len()).expect("the map is small");
    std::iter::once(start).chain(entries.iter().flat_map(|(key, value)| [text(key), value.clone()].concat())).collect()
}

/// An mmdb file of IPv4 addresses. Its tree has one node, which divides the addresses at 128.0.0.0.
fn database(lower: &str, upper: &str) -> Vec<u8> {
    let lower = map(&[("country", map(&[("iso_code", text(lower))]))]);
    let upper = map(&[("country_code", text(upper))]);
    // A pointer to a record is its offset, plus the number of nodes, plus the 16 bytes that separate the sections.
    let tree = [0, 0, 17, 0, 0, 17 + u8::try_from(lower.len()).expect("the record is short")];
    let metadata = map(&[
        ("binary_format_major_version", vec![0xa1, 2]),
        ("binary_format_minor_version", vec![0xa0]),
        ("build_epoch", vec![1, 2, 1]),
        ("database_type", text("Test")),
        ("description", map(&[("en", text("Test"))])),
        ("ip_version", vec![0xa1, 4]),
        ("languages", vec![0, 4]),
        ("node_count", vec![0xc1, 1]),
        ("record_size", vec![0xa1, 24]),
    ]);
    [&tree[..], &[0; 16], &lower, &upper, b"\xab\xcd\xefMaxMind.com", &metadata].concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn country_lists_follow_the_database_and_a_missing_one_admits_nobody() {
    let cluster = Cluster::start_with(1, |_, config| config.trusted_proxies = vec!["127.0.0.1".parse().unwrap()]).await;
    let (context, dir, germany) = (cluster.context(0), tempfile::tempdir().unwrap(), vec!["DE".to_owned()]);
    let settings = Some(MountSettings { deny_countries: germany.clone(), ..Default::default() });
    let request = autoradio_proto::admin::CreateMountRequest { name: "/deny".into(), settings, ..Default::default() };
    let refused = admin(context).await.create_mount(request).await.unwrap_err();
    assert!(refused.message().contains("need a country database"), "{refused}");
    let path = dir.path().join("countries.mmdb");
    let request = SetSettingRequest { name: "country-database".into(), value: path.display().to_string() };
    let refused = admin(context).await.set_setting(request.clone()).await.unwrap_err();
    assert!(refused.message().contains("No such file"), "{refused}");
    std::fs::write(&path, "").unwrap();
    admin(context).await.set_setting(request).await.unwrap();
    std::fs::remove_file(&path).unwrap();
    let _allow =
        on_air(&cluster, "/allow", MountSettings { allow_countries: germany.clone(), ..Default::default() }, 50).await;
    let _deny = on_air(&cluster, "/deny", MountSettings { deny_countries: germany, ..Default::default() }, 50).await;
    let [lower, upper, unknown] =
        ["10.0.0.1", "203.0.113.9", "2001:db8::1"].map(|ip| format!("X-Forwarded-For: {ip}\r\n"));
    let statuses = async |from: &str| [status(context, "/allow", from).await, status(context, "/deny", from).await];

    wait_for_problem(context, "No such file", true).await;
    let unset = SetSettingRequest { name: "country-database".into(), value: String::new() };
    assert!(admin(context).await.set_setting(unset).await.unwrap_err().message().contains("clear them first"));
    assert_eq!(statuses(&lower).await, [503, 503]);

    std::fs::write(&path, database("DE", "FR")).unwrap();
    wait_for_problem(context, "country database", false).await;
    assert_eq!(
        [statuses(&lower).await, statuses(&upper).await, statuses(&unknown).await],
        [[200, 403], [403, 200], [403, 200]]
    );
    assert_eq!(status(context, "/allow.m3u8", &upper).await, 403);

    let stream = admitted(context, "/allow", &lower).await;
    std::fs::write(&path, "not a database").unwrap();
    wait_for_problem(context, "the previous database stays in use", true).await;
    assert_eq!(statuses(&lower).await, [200, 403]);
    std::fs::write(&path, database("FR", "de")).unwrap();
    until_closed(stream).await;
    assert_eq!(statuses(&upper).await, [200, 403]);
    cluster.shutdown().await;
}
