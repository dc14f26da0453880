//! Crosses every way of getting a private mount's audio with every kind of caller, with auth on and off.

mod completeness;
mod lifetime;
mod show;
mod station;

use autoradio_proto::{
    admin::{
        CreateLinkRequest, EditMountRequest, GetRecordingRequest, MountSettings, ReadShowAudioRequest,
        admin_client::AdminClient, episodes_client::EpisodesClient, recordings_client::RecordingsClient,
    },
    etcd::etcdserverpb::{PutRequest, RangeRequest, kv_client::KvClient},
};
use futures_util::future::join_all;
use serde_json::json;

use self::{
    Who::{ClientPort, Listeners, Nobody, Operators, OwnDj, OwnersOnClientPort},
    station::{COPY, Caller, Kind, OWN, PRIVATE, Station, api_path},
};

/// The callers who may use a way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Who {
    Nobody,
    Listeners,
    Operators,
    OwnDj,
    /// Operators. While auth is off, everybody in a trusted network is an owner on the client port.
    ClientPort,
    OwnersOnClientPort,
}

impl Who {
    fn includes(self, kind: Kind, is_auth_on: bool) -> bool {
        let is_operator = matches!(kind, Kind::Operator | Kind::Owner);
        match self {
            Nobody => false,
            Listeners => matches!(kind, Kind::LinkHolder | Kind::Subscriber),
            Operators => is_operator,
            OwnDj => kind == Kind::Dj,
            ClientPort => is_operator || !is_auth_on,
            OwnersOnClientPort => kind == Kind::Owner || !is_auth_on,
        }
    }
}

/// What a caller tries.
#[derive(Clone, Copy, Debug)]
enum Try {
    /// A request on the HTTP port, with further header lines.
    Listen(&'static str, &'static str),
    /// Reads the variants of the public mount, which lists the target.
    Variant,
    LocalIcecast,
    BeMoved,
    PanelFallback,
    /// A request to the HTTP API, with its body.
    Api(&'static str, &'static str),
    RpcFallback,
    RpcLink,
    RpcDownload,
    RpcEpisode,
    EtcdFallback,
    EtcdFiles,
}

const SHOW_FILE: &str = "/api/shows/{mount}/{show}/{file}";
const DOWNLOAD: &str = "GET mounts/{api-mount}/recordings/audio?{range}";

/// Each way with its route, as `completeness.rs` names it, and the callers who may use it.
#[rustfmt::skip]
const WAYS: &[(&str, Who, Try)] = &[
    ("/{mount}", Listeners, Try::Listen("{mount}", "")),
    ("/{mount}", Listeners, Try::Listen("/_stream{mount}", "")),
    ("/{mount}", Listeners, Try::Listen("{mount}", "Range: bytes=0-1\r\n")),
    ("/{mount}?after={position}", Listeners, Try::Listen("{mount}?after=now", "")),
    ("/;", Listeners, Try::Listen("/;?sid={sid}", "")),
    ("/stream/{sid}", Listeners, Try::Listen("/stream/{sid}", "")),
    ("/{mount}.m3u8", Listeners, Try::Listen("{mount}.m3u8", "")),
    ("/{mount}.hls/variants.m3u8", Listeners, Try::Listen("{mount}.hls/variants.m3u8", "")),
    ("/{mount}.hls/variants.m3u8", Listeners, Try::Variant),
    ("/{mount}.hls/rewind.m3u8", Listeners, Try::Listen("{mount}.hls/rewind.m3u8", "")),
    ("/{mount}.hls/{number}.mp3", Listeners, Try::Listen("{mount}.hls/{segment}", "")),
    ("/{mount}.hls/{checksum}.mp4", Listeners, Try::Listen("{mount}.hls/1.mp4", "")),
    // A transcoded mount has no shows, so the ways to a show's audio always lead to the private mount.
    (SHOW_FILE, Listeners, Try::Listen("{show-folder}/feed.xml", "")),
    (SHOW_FILE, Listeners, Try::Listen("{show-folder}/{episode}.json", "")),
    (SHOW_FILE, Listeners, Try::Listen("{show-folder}/{episode}-{version}.mp3", "")),
    ("GET mounts/{mount}/shows/{name}/episodes/{episode}/audio", Operators,
        Try::Api("GET mounts/members%2Flive/shows/Night/episodes/{past}/audio", "")),
    ("GET mounts/{mount}/shows/{name}/broadcasts/{date}/upload", Operators,
        Try::Api("GET mounts/members%2Flive/shows/Night/broadcasts/{future}/upload", "")),
    ("GET dj/shows/{name}/episodes/{episode}/audio", OwnDj, Try::Api("GET dj/shows/Night/episodes/{past}/audio", "")),
    ("GET dj/shows/{name}/broadcasts/{date}/upload", OwnDj,
        Try::Api("GET dj/shows/Night/broadcasts/{future}/upload", "")),
    ("Episodes/ReadShowAudio", ClientPort, Try::RpcEpisode),
    ("the local Icecast", Nobody, Try::LocalIcecast),
    ("/admin/moveclients", Nobody, Try::BeMoved),
    ("/admin/fallbacks", Operators, Try::PanelFallback),
    ("PATCH mounts/{mount}", Operators, Try::Api("PATCH mounts/dj%2Fown", r#"{"settings": {"fallback": ["{mount}"]}}"#)),
    ("PATCH mounts/{mount}", Operators, Try::Api("PATCH mounts/dj%2Fidle", r#"{"settings": {"record_s": 60}}"#)),
    ("POST mounts", Operators, Try::Api("POST mounts",
        r#"{"name": "/dj/new", "settings": {"transcode": {"source": "{mount}", "codec": "mp3"}}}"#)),
    ("POST mounts/{mount}/links", Operators, Try::Api("POST mounts/{api-mount}/links", r#"{"valid_s": 60}"#)),
    ("GET mounts/{mount}/recordings/audio", Operators, Try::Api(DOWNLOAD, "")),
    ("GET dj/recordings/audio", OwnDj, Try::Api("GET dj/recordings/audio?{show}", "")),
    ("Admin/EditMount", ClientPort, Try::RpcFallback),
    ("Admin/CreateLink", ClientPort, Try::RpcLink),
    ("Recordings/Get", ClientPort, Try::RpcDownload),
    ("KV/Put", ClientPort, Try::EtcdFallback),
    ("KV/Range", OwnersOnClientPort, Try::EtcdFiles),
];

/// Whether a status grants the request. Any status that is neither a success nor a refusal fails the test.
#[track_caller]
fn is_granted(status: u16, what: &str) -> bool {
    assert!(matches!(status, 200..=204 | 401 | 403), "{what}: status {status}");
    status < 300
}

#[track_caller]
fn is_rpc_granted<T>(result: Result<T, tonic::Status>) -> bool {
    let Err(status) = result else { return true };
    let is_refusal = matches!(status.code(), tonic::Code::PermissionDenied | tonic::Code::Unauthenticated);
    assert!(is_refusal || status.message().contains("user name is empty"), "{status}");
    false
}

async fn try_http(station: &Station, caller: &Caller, way: Try, target: &str) -> bool {
    let mount = target.parse().expect("the name is valid");
    match way {
        Try::Listen(path, more) => {
            let (_, status) = station.open(caller, &station.fill(path, target), more).await;
            // An MP3 stream has no initialization segment, which only a listener may learn.
            (path.ends_with(".mp4") && matches!(status, 404 | 503)) || is_granted(status, path)
        }
        Try::Variant => {
            let (status, playlist) = station.get(caller, &format!("{OWN}.hls/variants.m3u8")).await;
            assert_eq!(status, 200);
            playlist.contains(target.rsplit('/').next().expect("the name has a slash"))
        }
        Try::LocalIcecast => autoradio_icecast::rules::is_offered(&station.context().raft.catalog(), &mount),
        Try::BeMoved => {
            let (_listener, status) = station.open(caller, OWN, "").await;
            assert_eq!(status, 200);
            station.context().http.access.move_listeners(&OWN.parse().expect("the name is valid"), &mount) > 0
        }
        Try::PanelFallback => {
            let path = format!("/admin/fallbacks?mount={OWN}&fallback={target}");
            is_granted(station.get(caller, &path).await.0, &path)
        }
        Try::Api(line, body) => {
            let (line, body) = (station.fill(line, target), body.replace("{mount}", target));
            let status = caller.api.raw(&line, &[super::JSON], body.into()).await.status;
            // A DJ cannot see the shows of others.
            !(status == 404 && line.starts_with("GET dj/shows/")) && is_granted(status, &line)
        }
        _ => try_rpc(station, caller, way, target).await,
    }
}

async fn try_rpc(station: &Station, caller: &Caller, way: Try, target: &str) -> bool {
    let (mut admin, mut kv) = (AdminClient::new(station.channel()), KvClient::new(station.channel()));
    match way {
        Try::RpcFallback => {
            let settings = Some(MountSettings { fallback: vec![target.into()], ..MountSettings::default() });
            let request = EditMountRequest { name: OWN.into(), settings, ..EditMountRequest::default() };
            is_rpc_granted(admin.edit_mount(caller.rpc(request)).await)
        }
        Try::RpcLink => {
            is_rpc_granted(admin.create_link(caller.rpc(CreateLinkRequest { mount: target.into(), valid_s: 60 })).await)
        }
        Try::RpcDownload => {
            let request = GetRecordingRequest { mount: target.into(), from_ms: 0, until_ms: 0 };
            is_rpc_granted(RecordingsClient::new(station.channel()).get(caller.rpc(request)).await)
        }
        Try::RpcEpisode => {
            let [mount, show, broadcast, audio] = [PRIVATE, "Night", "latest", "episode"].map(String::from);
            let request = ReadShowAudioRequest { mount, show, broadcast, audio, offset: 0 };
            is_rpc_granted(EpisodesClient::new(station.channel()).read_show_audio(caller.rpc(request)).await)
        }
        Try::EtcdFallback => {
            let name = OWN.parse::<autoradio_machine::MountName>().expect("the name is valid");
            let mut mount = (*station.context().raft.catalog().mounts[&name]).clone();
            mount.fallback = vec![target.parse().expect("the name is valid")];
            let request = PutRequest { key: name.key(), value: mount.to_json(), ..PutRequest::default() };
            is_rpc_granted(kv.put(caller.rpc(request)).await)
        }
        Try::EtcdFiles => {
            let range = |key: &'static str| {
                caller.rpc(RangeRequest { key: key.into(), range_end: "\0".into(), ..RangeRequest::default() })
            };
            let all = kv.range(range("\0")).await.map(|reply| reply.into_inner().kvs).unwrap_or_default();
            assert_eq!(all, [], "a range over all keys contains none that the cluster owns");
            is_rpc_granted(kv.range(range("autoradio-files/")).await.map(|reply| assert!(reply.get_ref().count > 0)))
        }
        _ => unreachable!("{way:?} is not an RPC"),
    }
}

/// Undoes the changes that a granted request has made.
async fn reset(station: &Station) {
    for (mount, setting) in [(OWN, "fallback"), ("/dj/idle", "record")] {
        let line = format!("PATCH mounts/{}", api_path(mount));
        station.owner.send(&line, json!({ "clear": [setting] })).await.expect(200);
    }
    assert!(matches!(station.owner.call("DELETE mounts/dj%2Fnew").await.status, 204 | 404));
}

async fn cross_ways_with_callers(is_auth_on: bool) {
    let mut station = Station::start(is_auth_on).await;
    show::add(&mut station).await;
    let callers = station.callers().await;
    let cells = || {
        let callers = &callers;
        WAYS.iter()
            .flat_map(move |way| callers.iter().flat_map(move |caller| [PRIVATE, COPY].map(|it| (way, caller, it))))
    };
    let check = async |(&(route, who, way), caller, target): (&(&str, Who, Try), &Caller, &str)| {
        let is_granted = try_http(&station, caller, way, target).await;
        let expected = who.includes(caller.kind, is_auth_on);
        assert_eq!(is_granted, expected, "{route}: {way:?} of {target} by {:?}", caller.kind);
        is_granted
    };
    // The request for a missing segment waits for it, so those requests run beside the others.
    let waits =
        |((_, _, way), ..): &(&(_, _, Try), _, _)| matches!(way, Try::Listen(path, _) if path.ends_with(".mp4"));
    let in_turn = async {
        for cell in cells().filter(|cell| !waits(cell)) {
            if check(cell).await && cell.0.1 != Listeners {
                reset(&station).await;
            }
        }
    };
    tokio::join!(join_all(cells().filter(waits).map(&check)), in_turn);
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_admits_exactly_its_callers_while_auth_is_off() {
    cross_ways_with_callers(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_admits_exactly_its_callers_while_auth_is_on() {
    cross_ways_with_callers(true).await;
}
