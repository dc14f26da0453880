//! The demo's station: a mount that plays a clock of synthesized music, an hourly ID and listeners' requests.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use autoradio_proto::admin::{
    CreateMountRequest, GetQueueRequest, MountSettings, PlaylistContent, PlaylistSettings, PutPlaylistRequest,
    TRACK_CHUNK_BYTES, UploadTrackRequest, admin_client::AdminClient, library_client::LibraryClient,
};
use autoradio_runtime::child::{self, FfmpegError, ProgramMode};
use tokio::{
    task::{JoinSet, spawn_blocking},
    time::{sleep, timeout},
};
use tonic::{Status, transport::Channel};

use crate::{
    DemoError, admin,
    listener::{ListenerStats, listen},
    music::{IDS, MELLOW, SONGS, Song, UPBEAT},
    player::{KBIT_PER_S, Player},
};

pub(crate) const MOUNT: &str = "/radio.mp3";
const CLOCK: &str = "demo";
/// The songs last about 20 s, and there are only four. The default of 2 hours would refuse every request.
const REPEAT_TRACK_MS: u32 = 20_000;
/// An idle machine needs a few seconds.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The state of the station and of its listener. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Station {
    /// Empty until the station is on air, or has failed to start.
    pub start: Arc<OnceLock<Result<(), DemoError>>>,
    pub listener: ListenerStats<Player>,
}

impl Station {
    pub(crate) fn new() -> Self {
        Self { start: Arc::default(), listener: ListenerStats::new(Player::default()) }
    }

    /// Puts the station on air through the node with this admin socket, and then listens until the task is dropped.
    pub(crate) async fn run(self, socket: PathBuf, listener_nodes: Vec<SocketAddr>) {
        let result = timeout(START_TIMEOUT, put_on_air(&socket)).await.unwrap_or(Err(DemoError::StationTimeout));
        if self.start.get_or_init(|| result).is_ok() {
            listen(listener_nodes, MOUNT.into(), self.listener).await;
        }
    }
}

async fn put_on_air(socket: &Path) -> Result<(), DemoError> {
    child::find(&ProgramMode::Auto, &["ffmpeg"]).ok_or(FfmpegError::NotInstalled)?;
    let channel = admin::channel(socket).await?;
    let mut library = LibraryClient::new(channel.clone());
    let uploads: JoinSet<_> = SONGS.iter().map(|song| upload(library.clone(), song)).collect();
    uploads.join_all().await.into_iter().collect::<Result<(), _>>().map_err(DemoError::refused)?;

    for playlist in playlists() {
        library.put_playlist(playlist).await.map_err(DemoError::refused)?;
    }
    let settings = MountSettings {
        title: Some("Demo Radio".into()),
        playlist: vec![CLOCK.into(), IDS.into()],
        playout_bitrate_kbit_per_s: Some(KBIT_PER_S),
        public_queue: Some(true),
        // The public page shows the station with this id first.
        sid: Some(1),
        ..MountSettings::default()
    };
    let mount = CreateMountRequest { name: MOUNT.into(), settings: Some(settings), ..Default::default() };
    AdminClient::new(channel).create_mount(mount).await.map_err(DemoError::refused)?;
    // A node that has a listener before the mount is on air would be preferred as the origin.
    while !library.get_queue(GetQueueRequest { mount: MOUNT.into() }).await.is_ok_and(|it| it.get_ref().is_on_air) {
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// The clock comes after its steps.
fn playlists() -> [PutPlaylistRequest; 4] {
    let create = |name: &str, settings| PutPlaylistRequest {
        name: name.into(),
        create: true,
        content: (name != CLOCK).then(|| PlaylistContent { folders: vec![name.into()], ..PlaylistContent::default() }),
        settings: Some(settings),
        ..PutPlaylistRequest::default()
    };
    let songs = PlaylistSettings {
        shuffle: Some(true),
        repeat_track_ms: Some(REPEAT_TRACK_MS),
        repeat_artist_ms: Some(0),
        requests: Some(true),
        ..PlaylistSettings::default()
    };
    let hourly = PlaylistSettings { insert_at_minutes: vec!["0".into()], on_time: Some(true), ..Default::default() };
    let clock = PlaylistSettings { clock: vec![UPBEAT.into(), MELLOW.into()], ..PlaylistSettings::default() };
    [create(UPBEAT, songs.clone()), create(MELLOW, songs), create(IDS, hourly), create(CLOCK, clock)]
}

async fn upload(mut library: LibraryClient<Channel>, song: &'static Song) -> Result<(), Status> {
    let file = spawn_blocking(|| song.file()).await.map_err(|error| Status::internal(error.to_string()))?;
    let (path, bytes) = (format!("{}/{}.wav", song.folder, song.title), file.len() as u64);
    let mut request = UploadTrackRequest { key: path.clone(), path, bytes, ..Default::default() };
    loop {
        let reply = library.upload_track(request.clone()).await?.into_inner();
        if reply.track.is_some() {
            return Ok(());
        }
        let rest = file.get(reply.offset as usize..).filter(|_| reply.state == "receiving").unwrap_or_default();
        (request.offset, request.data) = (reply.offset, rest[..rest.len().min(TRACK_CHUNK_BYTES)].to_vec().into());
    }
}
