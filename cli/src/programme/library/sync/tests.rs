//! Passes over real folders, against a library in memory.

use std::{
    fs,
    os::unix::fs::symlink,
    sync::{Arc, Mutex},
};

use autoradio_proto::admin::{self as proto, TrackInfo, library_server};
use clap::Parser;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{Request, Response, Status, transport::Server};

use super::*;
use crate::{
    args::Command,
    base::{output::Output, session::connect::Target},
    programme::library::LibraryCommand,
};

type RpcResult<T> = Result<Response<T>, Status>;

#[derive(Default)]
struct State {
    tracks: Vec<TrackInfo>,
    uploads: usize,
    folder_moves: usize,
    is_down: bool,
}

/// Stores a file's key without asking for its data. It cannot play files of one byte.
struct MockLibrary(Arc<Mutex<State>>);

macro_rules! mock_library {
    ({$($methods:tt)*} $($unused:ident($request:ident) -> $reply:ident;)*) => {
        #[tonic::async_trait]
        impl library_server::Library for MockLibrary {
            $($methods)*
            $(async fn $unused(&self, _: Request<proto::$request>) -> RpcResult<proto::$reply> {
                Err(Status::unimplemented(""))
            })*
        }
    };
}

mock_library! {
    {
        async fn upload_track(&self, request: Request<proto::UploadTrackRequest>) -> RpcResult<proto::UploadTrackReply> {
            let proto::UploadTrackRequest { path, key, bytes, .. } = request.into_inner();
            let mut state = self.0.lock().unwrap();
            state.uploads += 1;
            if bytes == 1 {
                return Err(Status::invalid_argument("it is not audio"));
            }
            let old = state.tracks.extract_if(.., |track| track.mount.is_empty() && track.paths.contains(&path)).next();
            let (replaced, id) = (old.is_some(), old.map_or_else(|| state.uploads.to_string(), |old| old.id));
            let track = TrackInfo { id, paths: vec![path], sha256: key, bytes, ..TrackInfo::default() };
            state.tracks.push(track.clone());
            let reply = proto::UploadTrackReply { state: "added".into(), track: Some(track), replaced, ..Default::default() };
            Ok(Response::new(reply))
        }

        async fn list_tracks(&self, request: Request<proto::ListTracksRequest>) -> RpcResult<proto::ListTracksReply> {
            if self.0.lock().unwrap().is_down {
                return Err(Status::unavailable("no leader"));
            }
            let mut tracks = self.0.lock().unwrap().tracks.clone();
            tracks.retain(|track| request.get_ref().mount.as_ref().is_none_or(|mount| *mount == track.mount));
            let total = tracks.len().try_into().unwrap();
            Ok(Response::new(proto::ListTracksReply { tracks, total, ..Default::default() }))
        }

        async fn edit_tracks(&self, request: Request<proto::EditTracksRequest>) -> RpcResult<proto::EditTracksReply> {
            let (request, mut state) = (request.into_inner(), self.0.lock().unwrap());
            if let Some(proto::TrackEdit { paths, .. }) = request.edit {
                if state.tracks.iter().any(|it| it.id != request.tracks[0] && paths.contains(&it.paths[0])) {
                    return Err(Status::already_exists("another track has the path"));
                }
                state.tracks.iter_mut().find(|it| it.id == request.tracks[0]).unwrap().paths = paths;
            }
            Ok(Response::new(proto::EditTracksReply::default()))
        }

        async fn move_folder(&self, request: Request<proto::MoveFolderRequest>) -> RpcResult<proto::MoveFolderReply> {
            let (request, mut state) = (request.into_inner(), self.0.lock().unwrap());
            state.folder_moves += 1;
            for path in state.tracks.iter_mut().flat_map(|track| &mut track.paths) {
                *path = path.replace(&request.folder, request.to());
            }
            Ok(Response::new(proto::MoveFolderReply::default()))
        }

        async fn delete_tracks(&self, request: Request<proto::DeleteTracksRequest>) -> RpcResult<proto::DeleteTracksReply> {
            self.0.lock().unwrap().tracks.retain(|track| !request.get_ref().tracks.contains(&track.id));
            Ok(Response::new(proto::DeleteTracksReply::default()))
        }
    }
    edit_track(EditTrackRequest) -> TrackInfo;
    list_folders(ListFoldersRequest) -> ListFoldersReply;
    get_programme(GetProgrammeRequest) -> ProgrammeReply;
    set_cover(SetCoverRequest) -> EditTracksReply;
    list_missing(ListMissingRequest) -> ListMissingReply;
    check_copies(CheckCopiesRequest) -> CheckCopiesReply;
    list_unfinished(ListUnfinishedRequest) -> UnfinishedList;
    delete_unfinished(DeleteUnfinishedRequest) -> UnfinishedList;
    put_playlist(PutPlaylistRequest) -> PutPlaylistReply;
    list_playlists(ListPlaylistsRequest) -> ListPlaylistsReply;
    delete_playlist(DeletePlaylistRequest) -> DeletePlaylistReply;
    get_queue(GetQueueRequest) -> QueueReply;
    edit_queue(EditQueueRequest) -> QueueReply;
}

/// A local folder `M`, and a node.
struct Station {
    root: tempfile::TempDir,
    state: Arc<Mutex<State>>,
    session: Session,
}

impl Station {
    fn new(files: &[&str]) -> Self {
        let (root, state) = (tempfile::tempdir().unwrap(), Arc::<Mutex<State>>::default());
        let socket = root.path().join("socket");
        let server = Server::builder().add_service(library_server::LibraryServer::new(MockLibrary(state.clone())));
        tokio::spawn(
            server.serve_with_incoming(UnixListenerStream::new(tokio::net::UnixListener::bind(&socket).unwrap())),
        );
        let session = Session {
            target: Target::Socket(socket),
            timeout: Duration::from_secs(60),
            ..crate::base::example::session(Output::Json)
        };
        let station = Self { root, state, session };
        files.iter().for_each(|file| station.write(file, file));
        station
    }

    fn file(&self, name: &str) -> PathBuf {
        self.root.path().join("M").join(name)
    }

    fn write(&self, name: &str, content: &str) {
        fs::create_dir_all(self.file(name).parent().unwrap()).unwrap();
        fs::write(self.file(name), content).unwrap();
    }

    fn args(&self, options: &str) -> SyncArgs {
        let line = format!("radioctl library sync {} {options}", self.file("").display());
        let Command::Library(LibraryCommand::Sync(args)) = crate::args::Args::parse_from(line.split(' ')).command
        else {
            panic!("{line}")
        };
        args
    }

    fn job<'a>(&self, args: &'a SyncArgs) -> SyncJob<'a> {
        SyncJob::new(&self.session, args, Some(self.root.path().join("cache"))).unwrap()
    }

    /// Each path, with its track's id.
    fn library(&self) -> std::collections::BTreeMap<String, String> {
        self.state.lock().unwrap().tracks.iter().map(|track| (track.paths.join(","), track.id.clone())).collect()
    }

    fn paths(&self) -> Vec<String> {
        self.library().into_keys().collect()
    }
}

async fn passes(job: &mut SyncJob<'_>, count: usize) -> SyncSummary {
    let mut summary = SyncSummary::default();
    for _ in 0..count {
        summary = SyncSummary::default();
        job.pass(job.folder.scan().unwrap(), &mut summary).await.unwrap();
    }
    summary
}

#[tokio::test]
async fn single_run_follows_all_changes_and_a_dry_run_predicts_them() {
    let station = Station::new(&["Jazz/1.mp3", "Jazz/2.mp3", "a.mp3", "gone.mp3", "news.wav"]);
    let run = async |options| {
        let outcome = station.job(&station.args(options)).run_once().await.unwrap();
        assert_eq!(outcome.exit, Exit::Ok, "{}", outcome.text);
        let mut json: serde_json::Value = serde_json::from_str(&outcome.text).unwrap();
        json["dry_run"].take();
        json
    };
    run("--yes").await;
    let before = station.library();
    fs::rename(station.file("Jazz"), station.file("Swing")).unwrap();
    fs::rename(station.file("a.mp3"), station.file("b.mp3")).unwrap();
    fs::remove_file(station.file("gone.mp3")).unwrap();
    // A tag editor keeps the size and the modification time.
    let modified = fs::metadata(station.file("news.wav")).unwrap().modified().unwrap();
    station.write("news.wav", "NEWS.WAV");
    fs::File::open(station.file("news.wav")).unwrap().set_modified(modified).unwrap();
    let mut predicted = run("--dry-run").await;
    assert_eq!(station.library(), before);
    let mut done = run("--yes").await;
    for json in [&mut predicted, &mut done] {
        json["moved"].as_array_mut().unwrap().sort_by_key(ToString::to_string);
    }
    assert_eq!((&done, &done["replaced"][0]), (&predicted, &"M/news.wav".into()));
    let after = station.library();
    assert_eq!(station.paths(), ["M/Swing/1.mp3", "M/Swing/2.mp3", "M/b.mp3", "M/news.wav"]);
    for (old, new) in [("M/Jazz/1.mp3", "M/Swing/1.mp3"), ("M/a.mp3", "M/b.mp3"), ("M/news.wav", "M/news.wav")] {
        assert_eq!(before[old], after[new]);
    }
    assert_eq!(run("--yes").await["unchanged"], 4);
    let state = station.state.lock().unwrap();
    assert_eq!((state.uploads, state.folder_moves), (6, 1));
}

#[tokio::test]
async fn watched_album_keeps_its_tracks_when_it_is_renumbered() {
    let station = Station::new(&[]);
    for (bytes, name) in (2..).zip(["1.mp3", "2.mp3", "3.mp3", "a.mp3", "b.mp3"]) {
        station.write(name, &"x".repeat(bytes));
    }
    let args = station.args("--watch");
    let mut job = station.job(&args);
    passes(&mut job, 2).await;
    let before = station.library();
    for (from, to) in [("2", "1"), ("3", "2"), ("a", "aside"), ("b", "a"), ("aside", "b")] {
        fs::rename(station.file(&format!("{from}.mp3")), station.file(&format!("{to}.mp3"))).unwrap();
    }
    station.write("3.mp3", "a bonus track");
    assert!(passes(&mut job, 4).await.is_complete());
    let after = station.library();
    for (old, new) in [("2", "1"), ("3", "2"), ("a", "b"), ("b", "a")] {
        assert_eq!(before[&format!("M/{old}.mp3")], after[&format!("M/{new}.mp3")]);
    }
    assert_eq!((after.len(), station.state.lock().unwrap().uploads), (5, 6));
}

#[tokio::test]
async fn given_track_is_not_uploaded_again() {
    let station = Station::new(&["a.mp3", "b.mp3"]);
    let args = station.args("--watch");
    let mut job = station.job(&args);
    passes(&mut job, 2).await;
    station.state.lock().unwrap().tracks[0].mount = "/jazz".into();
    let summary = passes(&mut job, 1).await;
    assert!(summary.is_complete() && summary.skipped[0].message.contains("/jazz"), "{summary:?}");
    assert_eq!(station.state.lock().unwrap().uploads, 2);
}

#[tokio::test]
async fn growing_file_waits_and_unplayable_file_is_tried_once_per_version() {
    let station = Station::new(&["a.mp3"]);
    let args = station.args("--watch");
    let mut job = station.job(&args);
    station.write("bad.mp3", "x");
    for length in 2..6 {
        station.write("growing.mp3", &"x".repeat(length));
        assert!(passes(&mut job, 1).await.waiting.contains(&"M/growing.mp3".into()));
    }
    assert_eq!((station.paths(), station.state.lock().unwrap().uploads), (vec!["M/a.mp3".into()], 2));
    assert_eq!(passes(&mut job, 1).await.failed.len(), 1);
    station.write("bad.mp3", "repaired");
    assert!(passes(&mut job, 2).await.is_complete());
    assert_eq!(station.paths(), ["M/a.mp3", "M/bad.mp3", "M/growing.mp3"]);
}

#[tokio::test]
async fn absent_storage_and_mass_deletion_lose_nothing() {
    let files = Vec::from_iter((0..12).map(|number| format!("nas/{number}.mp3")));
    let station = Station::new(&Vec::from_iter(files.iter().map(String::as_str).chain(["a.mp3", "b.mp3"])));
    let args = station.args("--watch");
    let mut job = station.job(&args);
    passes(&mut job, 2).await;
    let mut reason = async |count| passes(&mut job, count).await.kept.first().map(|kept| kept.reason);
    fs::remove_dir_all(station.file("nas")).unwrap();
    assert_eq!(reason(3).await, Some(KeepReason::TooMany));
    symlink("absent", station.file("nas")).unwrap();
    fs::remove_file(station.file("b.mp3")).unwrap();
    assert_eq!(reason(3).await, Some(KeepReason::Unreadable));
    fs::remove_file(station.file("nas")).unwrap();
    fs::create_dir(station.file("nas")).unwrap();
    assert_eq!(reason(1).await, Some(KeepReason::EmptyFolder));
    assert_eq!(station.paths().len(), 14);
    assert_eq!(passes(&mut job, 1).await.deleted, ["M/b.mp3"]);
    fs::remove_file(station.file("a.mp3")).unwrap();
    assert!(job.folder.scan().is_err());
    fs::remove_dir_all(station.file("")).unwrap();
    assert!(job.folder.scan().is_err());
}

#[tokio::test]
async fn watch_outlasts_a_node_failure_and_a_missing_folder() {
    let station = Station::new(&[]);
    let args = SyncArgs { interval: Duration::from_millis(20), ..station.args("--watch --yes") };
    let mut job = station.job(&args);
    let events = async {
        sleep(Duration::from_millis(100)).await;
        station.state.lock().unwrap().is_down = true;
        station.write("a.mp3", "audio");
        sleep(Duration::from_millis(200)).await;
        station.state.lock().unwrap().is_down = false;
        while station.paths().is_empty() {
            sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::select! {
        result = job.watch() => panic!("{result:?}"),
        result = tokio::time::timeout(Duration::from_secs(60), events) => result.unwrap(),
    }
}

#[tokio::test]
async fn only_a_person_or_an_explicit_limit_allows_a_mass_deletion() {
    let station = Station::new(&[]);
    let limits = |options| [4, 100, 50_000].map(|tracks| station.args(options).removals_max(tracks));
    assert_eq!([limits("--watch"), limits("--yes")], [[10, 50, 100], [10, 50, 25_000]]);
    assert_eq!([limits("--dry-run"), limits("--watch --max-delete 0")], [[usize::MAX; 3], [0; 3]]);
}
