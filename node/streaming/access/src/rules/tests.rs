use autoradio_icy::response::{ResponseHeadResult, parse_response};
use autoradio_machine::{Accounts, Ban, BanTarget, Bans, Codec, Transcode};

use super::{
    backend::{Verdict, verdict},
    bans::BanIndex,
    sessions::{IDLE_TIMEOUT_MS, Record, SessionTable, keepers},
    *,
};

fn name(path: &str) -> MountName {
    MountName::parse(path).unwrap()
}

/// Builds a catalog in which `/a` and `/b` have these settings, and `/low` is transcoded from `/a`.
fn catalog(settings: Mount) -> Catalog {
    let (mut catalog, settings) = (Catalog::default(), Arc::new(settings));
    let low = Mount { transcode: Some(Transcode::new(name("/a"), Codec::Aac)), ..Mount::default() };
    catalog.mounts.extend([(name("/a"), settings.clone()), (name("/b"), settings), (name("/low"), Arc::new(low))]);
    catalog
}

/// Whether the proof opens `/a`, `/low` and `/b`.
fn opens(catalog: &Catalog, proof: Proof) -> [bool; 3] {
    let grant = Grant { proofs: vec![proof], ..Grant::default() };
    ["/a", "/low", "/b"].map(|mount| Rules::new(catalog, &name(mount), Some(7)).check_grant(&grant, 0).is_ok())
}

#[test]
fn link_opens_its_mount_and_derived_mounts_while_its_secret_is_current() {
    let link = |mount, key_id| Proof::Link { mount: name(mount), key_id, only: Vec::new(), maker: None };
    let private = catalog(Mount { private: true, ..Mount::default() });
    assert_eq!(opens(&private, link("/a", 7)), [true, true, false]);
    assert_eq!(opens(&private, link("/low", 7)), [false, true, false]);
    assert_eq!(opens(&private, link("/a", 8)), [false; 3]);
    assert_eq!(opens(&catalog(Mount { require_account: true, ..Mount::default() }), link("/a", 7)), [false; 3]);
}

#[test]
fn account_opens_its_mount_until_the_password_changes() {
    let mut catalog = catalog(Mount { require_account: true, private: true, ..Mount::default() });
    let [old, new] = ["old", "new"].map(|hash| Arc::new(ListenerAccount { password_hash: hash.into() }));
    let proof = Proof::Account { name: "anna".into(), hash_id: hash_id(&old) };
    assert_eq!(opens(&catalog, proof.clone()), [false; 3]);
    for (account, expected) in [(old, [true, true, false]), (new, [false; 3])] {
        catalog.accounts.insert(name("/a"), Accounts::unit("anna".into(), account));
        assert_eq!(opens(&catalog, proof.clone()), expected);
    }
}

#[test]
fn backend_admits_to_the_mounts_with_the_same_url() {
    let with_url = |url: &str| Mount { auth_url: Some(url.into()), ..Mount::default() };
    let mut catalog = catalog(with_url("http://a.test/"));
    assert_eq!(opens(&catalog, Proof::Backend(name("/a"))), [true; 3]);
    catalog.mounts.insert(name("/b"), Arc::new(with_url("http://b.test/")));
    assert_eq!(opens(&catalog, Proof::Backend(name("/a"))), [true, true, false]);
}

#[test]
fn the_earliest_time_limit_applies() {
    let catalog = catalog(Mount { max_listen_time_ms: Some(5_000), ..Mount::default() });
    let rules = Rules::new(&catalog, &name("/low"), None);
    let check = |ends_ms, now_ms| rules.check_grant(&Grant { since_ms: 1_000, ends_ms, ..Grant::default() }, now_ms);
    assert_eq!([check(None, 5_999), check(None, 6_000)], [Ok(Some(6_000)), Err(Denial::TimeUp)]);
    assert_eq!([check(Some(2_000), 0), check(Some(9_000), 0)], [Ok(Some(2_000)), Ok(Some(6_000))]);
}

#[test]
fn unknown_country_passes_only_a_deny_list() {
    let countries = [Country::Code(*b"DE"), Country::Code(*b"FR"), Country::Unknown, Country::NoDatabase];
    let check = |settings| {
        let catalog = catalog(settings);
        countries.map(|country| Rules::new(&catalog, &name("/low"), None).check_country(|| country).err())
    };
    assert_eq!(
        check(Mount { allow_countries: vec!["DE".into()], ..Mount::default() }),
        [None, Some(Denial::Country), Some(Denial::Country), Some(Denial::NoCountryDatabase)]
    );
    let denied = check(Mount { deny_countries: vec!["DE".into()], ..Mount::default() });
    assert_eq!(denied, [Some(Denial::Country), None, None, None]);
}

#[test]
fn md5_hashes_match_utf8_and_latin1_passwords() {
    for digest in ["088c4e6cb8f58a83cb0e76d27dd896ce", "a5833731eb826ce5a8db723235c95d62"] {
        let hash = format!("{MD5_PREFIX}{digest}");
        assert_eq!([verify_md5(&hash, "schön"), verify_md5(&hash, "schon")], [Some(true), Some(false)]);
    }
    assert_eq!(verify_md5("$2y$05$x", "schön"), None);
}

#[test]
fn bans_match_nested_networks_and_parts_of_user_agents_until_they_end() {
    let mut bans = Bans::new();
    for network in ["10.0.0.0/8", "10.0.0.0/24", "10.1.0.0/16", "192.0.2.7", "255.255.255.255", "2001:db8::/32"] {
        bans.insert(BanTarget::network(network).unwrap(), Arc::default());
    }
    bans.insert(BanTarget::user_agent("Ripper").unwrap(), Arc::new(Ban { until_ms: Some(100), ..Ban::default() }));
    let index = BanIndex::new(&bans, 99);
    for ip in ["10.0.0.0", "10.200.0.1", "10.255.255.255", "::ffff:192.0.2.7", "255.255.255.255", "2001:db8:ffff::1"] {
        assert!(index.contains(ip.parse().unwrap(), ""), "{ip}");
    }
    for ip in ["9.255.255.255", "11.0.0.0", "192.0.2.6", "192.0.2.8", "2001:db9::", "::10.0.0.1"] {
        assert!(!index.contains(ip.parse().unwrap(), "VLC"), "{ip}");
    }
    let is_banned = |index: &BanIndex| index.contains([192, 0, 2, 1].into(), "StreamRIPPER/1.64");
    assert!(is_banned(&index) && !index.is_outdated(99) && index.is_outdated(100));
    assert!(!is_banned(&BanIndex::new(&bans, 100)));
}

#[test]
fn backend_responses_are_read_as_icecast_reads_them() {
    let custom = Mount {
        auth_header: Some("X-Member: Yes".into()),
        auth_timelimit_header: Some("X-Seconds:".into()),
        ..Mount::default()
    };
    let (usual, admitted) = (Mount::default(), |limit_s| Verdict::Admitted { limit_s });
    for (mount, head, expected) in [
        (&usual, "200 OK|Icecast-Auth-User: 1", admitted(None)),
        (&usual, "500 X|icecast-auth-user: 1|icecast-auth-timelimit: 90.5", admitted(Some(90))),
        (&usual, "200 OK|icecast-auth-user: 1|icecast-auth-timelimit: soon", admitted(None)),
        (&usual, "200 OK|x-icecast-auth-result: ok|x-icecast-auth-timelimit: 5", admitted(Some(5))),
        (&usual, "200 OK", Verdict::Rejected),
        (&usual, "200 OK|icecast-auth-user: 10", Verdict::Rejected),
        (&usual, "403 No|x-icecast-auth-result: failed", Verdict::Rejected),
        (&usual, "502 Bad Gateway", Verdict::Failed),
        (&custom, "200 OK|x-member: yes, gold|x-seconds: 7|icecast-auth-timelimit: 9", admitted(Some(7))),
        (&custom, "200 OK|x-member: no|icecast-auth-user: 1", Verdict::Rejected),
    ] {
        let text = format!("HTTP/1.0 {head}||").replace('|', "\r\n");
        let ResponseHeadResult::Complete { response, .. } = parse_response(text.as_bytes()) else { panic!("{text}") };
        assert_eq!(verdict(mount, &response), expected, "{head}");
    }
}

fn record(since_ms: u64, last_seen_ms: u64) -> Record {
    Record { key: 1, grant: Arc::new(Grant { since_ms, ..Grant::default() }), last_seen_ms }
}

#[test]
fn session_ends_once_after_its_last_request_on_any_node() {
    let mut table = SessionTable::default();
    assert_eq!(table.merge(record(0, 0), None, 0), None);
    table.touch(1, 5_000);
    assert_eq!([table.take_unreported(5_000), table.take_unreported(5_000)], [vec![record(0, 5_000)], vec![]]);
    assert_eq!([table.merge(record(0, 9_000), None, 9_000), table.merge(record(0, 7_000), None, 9_000)], [None, None]);
    let end_ms = 9_000 + IDLE_TIMEOUT_MS;
    assert!(table.get(1, end_ms - 1).is_some() && table.get(1, end_ms).is_none());
    assert_eq!(table.take_ended(end_ms), [], "a late report may still arrive");
    assert_eq!([table.take_ended(2 * end_ms), table.take_ended(2 * end_ms)], [vec![record(0, 9_000)], vec![]]);
}

#[test]
fn session_is_renewed_while_any_of_its_requests_is_open() {
    let mut table = SessionTable::default();
    table.merge(record(0, 0), None, 0);
    table.hold(1);
    table.hold(1);
    table.release(1, 0);
    assert_eq!(table.take_unreported(10_000), [record(0, 10_000)]);
    table.release(1, 11_000);
    assert_eq!([table.take_unreported(20_000), table.take_unreported(30_000)], [vec![record(0, 11_000)], vec![]]);
}

#[test]
fn of_two_sessions_with_one_key_the_earlier_continues_unless_it_has_ended() {
    let mut table = SessionTable::default();
    table.merge(record(20, 20), None, 20);
    assert_eq!(table.merge(record(30, 30), None, 30), Some(record(30, 30)));
    assert_eq!(table.merge(record(10, 30), None, 30), Some(record(20, 20)));
    let later_ms = 30 + IDLE_TIMEOUT_MS;
    assert_eq!(table.merge(record(later_ms, later_ms), None, later_ms), Some(record(10, 30)));
}

#[test]
fn second_keeper_takes_over_from_the_first() {
    for key in (0..100).map(|seed: u128| seed << 64) {
        let before = keepers(&[1, 2, 3, 4], key);
        let survivors: Vec<_> = (1..=4).filter(|node| *node != before[0]).collect();
        assert_eq!(keepers(&survivors, key)[0], before[1]);
    }
}
