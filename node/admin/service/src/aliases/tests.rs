use autoradio_machine::{MountName, UniqueId, show::Show};
use autoradio_placement::example::Example;
use autoradio_proto::{admin::AliasSettings, failure};
use tonic::Code;

use super::{plan::*, *};

/// Takes `ADDRESS MOUNT KIND SHOW`, of which the last ones may be missing.
fn alias(line: &str) -> AliasSettings {
    let mut words = line.split(' ').map(str::to_owned);
    let [address, mount, kind, show] = std::array::from_fn(|_| words.next().unwrap_or_default());
    AliasSettings { address, mount, kind, show }
}

fn request(lines: &[&str]) -> PutAliasesRequest {
    PutAliasesRequest { aliases: lines.iter().map(|line| alias(line)).collect(), ..PutAliasesRequest::default() }
}

fn station(lines: &[&str]) -> ClusterView {
    let mut it = Example::nodes(1);
    it.mount("/b");
    it.mount("/a").shows.push(Show { id: UniqueId(7), name: "Jazz".into(), ..Show::default() });
    for step in put(&it.view, &request(lines)).unwrap() {
        it.view.catalog.aliases.insert(step.address, step.after.unwrap().into());
    }
    it.view
}

#[test]
fn address_may_be_pasted_as_a_url() {
    for (text, expected) in [
        (" http://user:secret@radio.test:8010/radio.mp3 ", ":8010/radio.mp3"),
        ("https://radio.test:443/public/jazz/", "/public/jazz"),
        ("http://radio.test:8005", ":8005/"),
        ("http://radio.test/listen?sid=2", "/listen"),
        (":8005/", ":8005/"),
        ("/My%20Radio", "/My Radio"),
        ("/", "/"),
    ] {
        assert_eq!(parse_address(text).unwrap().to_string(), expected);
    }
    for bad in ["/listen?sid=2", "/100%", "/%ff", "/a%0ab", "radio.test:8000/a", "/%2e%2e/admin"] {
        assert_eq!(parse_address(bad).unwrap_err().field(), Some("address"), "{bad}");
    }
}

#[test]
fn mistake_is_rejected_with_its_reason() {
    let view = station(&["/old /a"]);
    for (lines, code, reason) in [
        (&["/x /typo"][..], Code::InvalidArgument, "there is no mount /typo"),
        (&["/x /a steam"], Code::InvalidArgument, "use one of stream, hls"),
        (&["/x /a feed"], Code::InvalidArgument, "needs a show"),
        (&["/x /a feed Rock"], Code::InvalidArgument, "has no show \"Rock\""),
        (&["/x /a feed abba"], Code::InvalidArgument, "has no show \"abba\""),
        (&["/old /a stream Rock"], Code::InvalidArgument, "has no show \"Rock\""),
        (&[":2380/x /a"], Code::InvalidArgument, "between nodes"),
        (&["/x /a", "/x/ /b"], Code::InvalidArgument, "/x: it is listed twice"),
        (&["/x /a", "http://u:secret@radio.test/admin /a"], Code::InvalidArgument, "uses /admin itself"),
        (&["/old /b"], Code::AlreadyExists, "already leads to /a"),
    ] {
        let status = put(&view, &request(lines)).unwrap_err();
        let text = failure::message(&status).reason;
        assert!(status.code() == code && text.contains(reason) && !text.contains("secret"), "{lines:?}: {status:?}");
    }
}

#[test]
fn existing_address_changes_only_on_request() {
    let view = station(&["/old /a"]);
    let changes = |request| Vec::from_iter(put(&view, &request).unwrap().iter().map(Step::is_change));
    assert_eq!(changes(request(&["/old /a", "/new /a"])), [false, true]);
    assert_eq!(changes(PutAliasesRequest { replace: true, ..request(&["/old /b"]) }), [true]);
    assert_eq!(changes(PutAliasesRequest { only_new: true, ..request(&["/old /b"]) }), [false]);
}

#[test]
fn edit_moves_an_alias_only_to_a_free_address() {
    let view = station(&["/one /a", "/two /a"]);
    let edited = |address: &str, line| {
        let steps = edit(&view, &EditAliasRequest { address: address.into(), alias: Some(alias(line)) });
        let line = |step: &Step| format!("{} {}", step.address, step.after.as_ref().map_or("", |it| it.mount.as_str()));
        steps.map(|steps| Vec::from_iter(steps.iter().map(line)).join(",")).map_err(|status| status.code())
    };
    assert_eq!(edited("/one", " /b"), Ok("/one /b".into()));
    assert_eq!(edited("/one", "/three /b"), Ok("/one ,/three /b".into()));
    assert_eq!(edited("/one", "/two /b"), Err(Code::AlreadyExists));
    assert_eq!(edited("/none", "/three /b"), Err(Code::NotFound));
    assert_eq!(delete(&view, &["/one".into(), "/one/".into()]).unwrap().len(), 1);
    assert_eq!(delete(&view, &["/one".into(), "/none".into()]).unwrap_err().code(), Code::NotFound);
}

#[test]
fn alias_of_a_deleted_mount_can_be_written_back_unchanged() {
    let mut view = station(&["/feed /a feed jazz"]);
    let (address, stored) = view.catalog.aliases.iter().next().map(|(at, it)| (at.clone(), it.clone())).unwrap();
    assert_eq!(settings(&view.catalog, &address, &stored), alias("/feed /a feed Jazz"));
    view.catalog.mounts.remove(&MountName::parse("/a").unwrap());
    let (_, again) = wanted(&view, &settings(&view.catalog, &address, &stored)).unwrap();
    assert_eq!(again, *stored);
}
