//! Tests with configurations of Icecast 2.4 and 2.5.

use std::{fs, path::Path};

use autoradio_proto::admin::MountSettings;

use super::plan::Plan;
use crate::listeners::icecast_lists as lists;

/// The MD5 digest of `secret`.
const HASH: &str = "5ebe2294ecd0e0f08eab7690d2a6ee69";

fn read(bytes: &[u8]) -> Result<Plan, String> {
    Plan::read(bytes, Path::new("/nonexistent"), &[], &[])
}

fn plan_in(folder: &Path, inner: &str, more: &[&str]) -> Plan {
    let more: Vec<_> = more.iter().map(ToString::to_string).collect();
    Plan::read(format!("<icecast>{inner}</icecast>").as_bytes(), folder, &more, &[]).unwrap()
}

/// All notes and required changes.
fn remarks(plan: &Plan) -> String {
    let all = plan.mounts.iter().map(|it| &it.remarks).chain([&plan.remarks]);
    let texts = all.flat_map(|it| it.notes.iter().chain(&it.must_change)).chain(&plan.dropped);
    texts.cloned().collect::<Vec<_>>().join("\n")
}

fn imported(inner: &str, more: &[&str]) -> (Vec<String>, Vec<MountSettings>, String) {
    let plan = plan_in(Path::new("/nonexistent"), inner, more);
    let logins = plan.mounts.iter().map(|it| format!("{} {}:{}", it.name, it.username, it.password)).collect();
    (logins, plan.mounts.iter().map(|it| it.settings.clone()).collect(), remarks(&plan))
}

/// How the mount `/a` with these elements is imported.
fn protection(own: &str, server: &str) -> &'static str {
    let (_, settings, _) = imported(&format!("{server}<mount><mount-name>/a</mount-name>{own}</mount>"), &[]);
    match settings.first() {
        None => "left out",
        Some(it) if it.private() => "private",
        Some(it) if it.auth_url.is_some() => "url",
        Some(it) if it.require_account() => "accounts",
        Some(_) => "open",
    }
}

#[test]
fn version_2_4() {
    let file = r#"<authentication><source-password>shared</source-password></authentication>
        <mount type="default"><genre>Jazz</genre><public>1</public></mount>
        <mount><mount-name>/live</mount-name><username>anna</username><password>a&amp;b</password><public>-1</public>
          <max-listeners>-1</max-listeners><fallback-mount>/loop</fallback-mount><intro>/i.ogg</intro></mount>
        <!-- <mount><mount-name>/no</mount-name></mount> -->
        <relay><server>10.0.0.1</server><port>8001</port><mount>/x</mount><local-mount>/loop</local-mount>
          <username>u</username><password>p@%41</password><on-demand>1</on-demand></relay>"#;
    let (logins, settings, notes) = imported(file, &["/more"]);
    assert_eq!(logins, ["/live anna:a&b", "/loop source:shared", "/more source:shared"]);
    let (live, relay) = (&settings[0], settings[1].relay.clone().unwrap());
    // As in Icecast, -1 selects the default mount's value.
    assert_eq!((live.genre.as_deref(), live.public, live.max_listeners), (Some("Jazz"), Some(true), None));
    assert_eq!((live.fallback.join(","), settings[2].public), ("/loop".into(), Some(true)));
    assert_eq!(relay.urls, ["http://u:p%40%2541@10.0.0.1:8001/x"]);
    assert!(relay.allow_private && !relay.on_demand);
    assert!(
        notes.contains("/live: <intro> in line 4 is not") && notes.contains("/loop: the relay runs permanently"),
        "{notes}"
    );
}

#[test]
fn version_2_5() {
    let file = r#"<authentication><source-password>hackme</source-password></authentication>
        <mount type="normal"><mount-name>/live</mount-name><public>true</public><authentication>
          <role type="static" allow-method="source,put"><option name="username" value="dj"/>
            <option name="password" value="secret"/></role>
          <role type="anonymous" match-method="source,put" deny-all="*"/></authentication></mount>
        <mount><mount-name>/relay</mount-name><relay><on-demand>true</on-demand>
          <upstream type="normal"><uri>http://a.test/1,2</uri></upstream>
          <upstream type="normal"><server>b.test</server></upstream>
          <upstream type="default"><port>81</port><mount>/2</mount></upstream></relay></mount>"#;
    let (logins, settings, notes) = imported(file, &["/studio"]);
    assert_eq!(logins, ["/live dj:secret", "/relay source:", "/studio source:"]);
    assert!(!notes.contains("/relay:") && notes.contains("/studio: the encoder needs"), "{notes}");
    let relay = settings[1].relay.clone().unwrap();
    assert_eq!(relay.urls, ["http://a.test/1,2", "http://b.test:81/2"]);
    assert!(relay.on_demand && !relay.allow_private && notes.contains("is replaced"), "{notes}");
}

#[test]
fn restricted_mounts_are_never_open() {
    let roles = |roles: &str| format!("<authentication>{roles}</authentication>");
    let file = r#"<role type="htpasswd"><option name="filename" value="/missing"/></role>"#;
    let url = |option: &str| {
        format!(r#"<authentication type="url"><option name="{option}" value="http://a.test"/></authentication>"#)
    };
    for (own, expected) in [
        (r#"<authentication type="htpasswd"/>"#.into(), "accounts"),
        (r#"<authentication type="command"/>"#.into(), "left out"),
        (r#"<Authentication type="htpasswd"/>"#.into(), "left out"),
        (roles(r#"<option name="filename" value="/users"/>"#), "left out"),
        (url("listener_add"), "url"),
        (url("listener-add"), "left out"),
        (url("listener_add").replace("http:", "ldap:"), "left out"),
        (url("stream_auth"), "open"),
        (roles(file), "accounts"),
        (roles(&format!(r#"{file}<role type="anonymous" deny-all="*"/>"#)), "accounts"),
        (roles(&format!(r#"{file}<role type="anonymous"/>"#)), "open"),
        (roles(r#"<role type="anonymous"><acl deny-web="*"/></role>"#), "private"),
        (roles(r#"<role type="anonymous" deny-method="*" allow-method="put"/>"#), "private"),
        (roles(r#"<role type="anonymous" deny-all="*" allow-method="get" allow-web="*"/>"#), "open"),
        (roles(r#"<role type="anonymous" nomatch-method="get" deny-all="*"/>"#), "open"),
        (roles(r#"<role type="anonymous" match-origin="https://a.test"/>"#), "left out"),
        ("<no-mount><!-- only a fallback -->1</no-mount>".into(), "private"),
        ("<max-listeners>0</max-listeners>".into(), "private"),
    ] {
        assert_eq!(protection(&own, ""), expected, "{own}");
    }
    let deny = roles(r#"<role type="anonymous" deny-all="*"/>"#);
    for (server, expected) in [
        (r#"<mount type="default"><authentication type="htpasswd"/></mount>"#.into(), "accounts"),
        (
            r#"<mount type="default"><mount-name>/b*</mount-name><authentication type="htpasswd"/></mount>"#.into(),
            "open",
        ),
        (roles(r#"<role type="htpasswd" allow-all="*"/>"#), "open"),
        (format!("<listen-socket>{deny}</listen-socket>"), "left out"),
        ("<paths><allow-ip>/list</allow-ip></paths>".into(), "left out"),
        (deny, "private"),
    ] {
        assert_eq!(protection("", &server), expected, "{server}");
    }
}

#[test]
fn url_authentication_keeps_its_options() {
    let options = [("client_add", "a.test/add"), ("client_remove", "https://a.test/remove"), ("username", "u")];
    let more = [("password", "p@"), ("header_auth", "x-ok"), ("headers", "cookie, referer"), ("header_prefix", "h.")];
    let options: Vec<_> =
        options.iter().chain(&more).map(|(name, value)| format!("<option name='{name}' value='{value}'/>")).collect();
    let role = format!("<role type='url' connection-duration='60'>{}</role>", options.concat());
    let file = format!("<mount><mount-name>/a</mount-name><authentication>{role}</authentication></mount>");
    let (_, settings, notes) = imported(&file, &[]);
    let it = &settings[0];
    assert_eq!((it.auth_url(), it.auth_remove_url()), ("http://u:p%40@a.test/add", "https://u:p%40@a.test/remove"));
    assert_eq!((it.auth_header(), it.auth_header_prefix(), it.max_listen_time_ms()), ("x-ok: ok", "h.", 60_000));
    assert_eq!(it.auth_forward_headers, ["cookie", "referer"]);
    assert!(!notes.contains("not imported"), "{notes}");
}

#[test]
fn sockets_become_http_and_shoutcast_ports() {
    let socket = |port, more: &str| format!("<listen-socket><port>{port}</port>{more}</listen-socket>");
    let file = [
        "<port>7000</port><shoutcast-mount>/shared</shoutcast-mount>".into(),
        socket("8000", "<shoutcast-mount>/own</shoutcast-mount>"),
        socket("9001", "<shoutcast-compat>1</shoutcast-compat>"),
        socket("8443", "<ssl>1</ssl>"),
        socket("80", ""),
        socket("2380", ""),
        socket("eighty", ""),
    ];
    let plan = plan_in(Path::new(""), &file.join("\n"), &[]);
    assert_eq!(Vec::from_iter(&plan.http_ports), [&8_000, &8_443]);
    let ports: Vec<_> =
        plan.mounts.iter().map(|it| (&*it.name, it.settings.shoutcast(), it.settings.shoutcast_port)).collect();
    assert_eq!(ports, [("/own", true, None), ("/shared", true, Some(9_001))]);
    let notes = remarks(&plan);
    assert!(
        ["line 1: <port> is not", "on port 2380 must", "line 7: <port> is not"].iter().all(|it| notes.contains(it)),
        "{notes}"
    );
    assert!(plan_in(Path::new(""), "<port>7000</port>", &[]).http_ports.contains(&7_000));
}

#[test]
fn files_are_found_in_the_chroot_and_the_web_root() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir_all(folder.path().join("jail/web")).unwrap();
    let accounts = format!("anna:{HASH}\nben:$6$salt$hash\n");
    for (name, text) in [("web/i.mp3", "ID3"), ("web/f.mp3", "ID3."), ("users", &accounts), ("deny", "192.0.2.1\n")] {
        fs::write(folder.path().join("jail").join(name), text).unwrap();
    }
    let file = "<security><chroot>1</chroot></security><yp-directory url='http://yp.test/cgi'/>
        <paths><basedir>jail</basedir><webroot>/web</webroot><deny-ip>/deny</deny-ip></paths>
        <mount><mount-name>/a</mount-name><intro>i.mp3</intro><fallback-mount>/f.mp3</fallback-mount><hidden>1</hidden>
          <max-listener-duration>3600</max-listener-duration>
          <authentication type='htpasswd'><option name='filename' value='/users'/></authentication></mount>";
    let plan = plan_in(folder.path(), file, &[]);
    let [mount] = plan.mounts.as_slice() else { panic!("the fallback file is not a mount: {plan:?}") };
    assert_eq!([&mount.intro, &mount.fallback_file].map(|it| it.as_ref().unwrap().bytes), [3, 4]);
    assert_eq!((mount.settings.hidden(), mount.settings.max_listen_time_ms()), (true, 3_600_000));
    assert_eq!(Vec::from_iter(mount.password_files[0].hashes.keys()), ["anna"]);
    assert_eq!((plan.bans.len(), plan.directory.as_deref(), plan.dropped.len()), (1, Some("http://yp.test/cgi"), 0));
    assert!(remarks(&plan).contains("users: line 2 is not imported"), "{plan:?}");
}

#[test]
fn everything_unused_is_named_with_its_line_and_without_secrets() {
    let file = "<logging><playlistlog>a</playlistlog></logging>
        <paths><ssl-certificate>b</ssl-certificate><alias source='/old' destination='/a'/></paths>
        <authentication><admin-password>secret</admin-password><role type='static'><option name='password' value='secret'/></role></authentication>
        <mount colour='red'><mount-name>/a</mount-name><genre>first</genre>
        <genre lang='en'>second</genre><invented/>stray
        <invented/></mount>";
    let (_, _, notes) = imported(file, &[]);
    for expected in [
        "line 1: <playlistlog> in <logging> is not",
        "line 2: <ssl-certificate> in <paths> is not",
        "line 2: <alias source=\"/old\"",
        "line 3: <admin-password> in",
        "line 3: <role type=\"static\"> in",
        "line 4: the attribute colour of <mount>",
        "line 4: <genre> in <mount>",
        "line 4: the text between",
        "line 5: the attribute lang of <genre>",
        "lines 5, 6: <invented> in <mount>",
    ] {
        assert!(notes.contains(expected), "{expected} is not in {notes}");
    }
    assert!(!notes.contains("secret"), "{notes}");
}

#[test]
fn unusable_mounts_and_settings_do_not_stop_the_rest() {
    let mount = |name: &str, more: &str| format!("<mount><mount-name>{name}</mount-name>{more}</mount>\n");
    let odd =
        format!("<genre>{}</genre><charset>runes</charset><max-listeners>1,000</max-listeners>", "g".repeat(2_000));
    let relay = format!("<relay>{}</relay>", "<upstream/>".repeat(17));
    let file = [mount("/a b", ""), mount("/admin", ""), mount("/good", &odd), mount("/relay", &relay)].concat();
    let (logins, _, notes) = imported(&file, &[]);
    assert_eq!(logins, ["/good :"]);
    for expected in [
        "/a b is left out",
        "/admin is left out",
        "line 4: /relay is left out",
        "<genre> in line 3",
        "<charset> in",
        "<max-listeners> in",
    ] {
        assert!(notes.contains(expected), "{expected} is not in {notes}");
    }
    assert!(read(b"<html/>").is_err() && read(b"<icecast>").is_err());
}

#[test]
fn lists_are_read_as_people_save_them() {
    let text = format!(
        "\u{feff}# members\r\n anna : {} \r\n\r\nben:{HASH} # paid\r\nsecret\r\nben:{}",
        HASH.to_uppercase(),
        "0".repeat(32)
    );
    let list = lists::accounts(text.as_bytes());
    assert_eq!(Vec::from_iter(list.entries), [("anna".into(), HASH.into()), ("ben".into(), HASH.into())]);
    assert_eq!(list.errors.iter().map(|it| it.line).collect::<Vec<_>>(), [5, 6]);
    let list = lists::bans(b"# gepr\xfcft\n192.0.2.1 # spam\n198.51.*.*\n2001:db8::/32\nnonsense\n1.2.3.4.5.*");
    assert_eq!(
        list.entries.iter().map(ToString::to_string).collect::<Vec<_>>(),
        ["192.0.2.1", "198.51.0.0/16", "2001:db8::/32"]
    );
    assert_eq!(list.errors.len(), 2);
}

#[test]
fn encodings_give_the_same_result_or_an_error_with_the_line() {
    let body = "\n<!DOCTYPE icecast [<!ENTITY a 'Рок'><!ENTITY b '&a; FM'>]>\
        <icecast><mount><mount-name>/a</mount-name><genre>&b;</genre></mount></icecast>";
    let file = |declared: &str| format!("<?xml version='1.0' encoding='{declared}'?>{body}");
    let utf_16 = |text: String| text.encode_utf16().flat_map(u16::to_be_bytes).collect::<Vec<_>>();
    let cyrillic = |text: &str| encoding_rs::WINDOWS_1251.encode(text).0.into_owned();
    for bytes in [
        file("UTF-8").into_bytes(),
        file("windows-1251").into_bytes(),
        format!("\u{feff}{}", file("UTF-8")).into_bytes(),
        utf_16(format!("\u{feff}{}", file("UTF-16"))),
        cyrillic(&file("windows-1251")),
        [b"<!-- gepr\xfcft -->", body.as_bytes()].concat(),
    ] {
        assert_eq!(read(&bytes).unwrap().mounts[0].settings.genre(), "Рок FM");
    }
    for bytes in [cyrillic(body), cyrillic(&file("UTF-8")), b"<a>\n<![CDATA[<!-- \xfc -->]]></a>".to_vec()] {
        assert!(read(&bytes).unwrap_err().starts_with("line 2: the text is not valid UTF-8"));
    }
    assert!(read(&utf_16(file("UTF-16"))).unwrap_err().contains("UTF-16 without a byte order mark"));
}

#[test]
fn nested_entities_count_with_their_real_size() {
    let mount = |n| format!("<mount><mount-name>/{n}</mount-name><genre>&b;</genre></mount>");
    let (text, mounts) = ("x".repeat(500), (0..500).map(mount).collect::<String>());
    let file = format!("<!DOCTYPE icecast [<!ENTITY a 'Rock'><!ENTITY b '&a; {text}'>]><icecast>{mounts}</icecast>");
    let mounts = read(file.as_bytes()).unwrap().mounts;
    assert_eq!(mounts.len(), 500);
    assert_eq!(mounts[499].settings.genre(), format!("Rock {text}"));
}

#[test]
fn files_that_would_expand_without_bound_are_refused() {
    let each = |count: usize, text: &dyn Fn(usize) -> String| (0..count).map(text).collect::<String>();
    let entity =
        |value: &str, uses| format!("<!DOCTYPE a [<!ENTITY e '{value}'>]><icecast>{}</icecast>", "&e;".repeat(uses));
    // The longest chain that the parser resolves, with each entity declared before the one that it refers to.
    let chain =
        each(9, &|n| format!("<!ENTITY e{n} '&e{};'>", n + 1)) + &format!("<!ENTITY e9 '{}'>", "x".repeat(100_000));
    let mounts = each(400, &|n| format!("<mount><mount-name>/{n}</mount-name></mount>"));
    let default = |bytes| {
        format!("<icecast><mount type='default'><password>{}</password></mount>{mounts}</icecast>", "g".repeat(bytes))
    };
    for (file, expected) in [
        (entity(&"x".repeat(100_000), 1_000), "entities may expand"),
        (entity(&"&e;".repeat(100), 1_000), "entities may expand"),
        (format!("<!DOCTYPE a [{chain}]><icecast>{}</icecast>", "&e0;".repeat(1_000)), "entities may expand"),
        (each(300, &|n| format!("<!ENTITY e{n} ''>")), "more than 256 XML entities"),
        (format!("<icecast{}/>", each(300, &|n| format!(" a{n}=''"))), "more than 256 attributes"),
        (each(200, &|n| format!("<a xmlns:n{n}='u'>")), "namespaces"),
        (default(70_000), "default mounts"),
        (default(60_000), "settings exceed"),
    ] {
        let error = read(file.as_bytes()).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    let deep = format!("{}{}", "<a>".repeat(50_000), "</a>".repeat(50_000));
    assert!(imported(&deep, &[]).0.is_empty(), "deep nesting must not overflow the stack");
}
