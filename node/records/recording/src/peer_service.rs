//! Handles the peer RPC `Recording`.

use autoradio_machine::MountName;
use autoradio_placement::seeded_hash::{hash, mix};
use autoradio_proto::peer::{RecordingMountSummary, RecordingReply, RecordingRequest, recording_request::What};
use tonic::Status;

use crate::{disk::Selection, file_name::FileInfo, shared::Shared};

/// A list of files ends with the day on which it exceeds this length, which is about 1 MB of names.
const FILES_PER_REPLY: usize = 10_000;

pub(crate) async fn serve(shared: &Shared, request: RecordingRequest) -> Result<RecordingReply, Status> {
    let mount = || MountName::parse(&request.mount).map_err(Status::invalid_argument);
    let file = |name: &str| FileInfo::parse(name).ok_or_else(|| Status::invalid_argument("invalid file name"));
    let (file, selection) = match &request.what {
        None => return Err(Status::unimplemented("this node does not know the request; upgrade it")),
        Some(What::Summary(known_stamp)) => return Ok(summary(shared, *known_stamp)),
        Some(What::Files(days)) => {
            let (mount, days) = (mount()?, days.first..=days.last);
            let (files, next_day) = shared.on_disk(move |store| store.list(&mount, days, FILES_PER_REPLY)).await?;
            let files = files.iter().map(FileInfo::to_string).collect();
            return Ok(RecordingReply { files, next_day, ..RecordingReply::default() });
        }
        Some(What::Verify(name)) => {
            let (mount, file) = (mount()?, file(name)?);
            shared.on_disk(move |store| store.verify(&mount, &file)).await?;
            return Ok(RecordingReply::default());
        }
        Some(What::Marks(name)) => (file(name)?, Selection::Marks),
        Some(What::Read(read)) => {
            let blocks =
                Selection::Blocks { first_seq: read.first_seq, last_seq: read.last_seq, from_ms: read.from_ms };
            (file(&read.file)?, blocks)
        }
    };
    let mount = mount()?;
    let data = shared.on_disk(move |store| store.read(&mount, &file, selection)).await?;
    Ok(RecordingReply { data, ..RecordingReply::default() })
}

fn summary(shared: &Shared, known_stamp: u64) -> RecordingReply {
    let (summary, health) = (shared.own_summary(), shared.health.with(|health| *health));
    let stamp = summary.iter().fold(0, |stamp, (mount, days)| {
        days.values().fold(stamp ^ hash(mount.as_str()), |stamp, day| mix(stamp ^ day.digest))
    });
    let changed = summary.iter().filter(|_| stamp != known_stamp);
    let mounts = changed.map(|(mount, days)| RecordingMountSummary {
        mount: mount.to_string(),
        days: days.keys().copied().collect(),
        digests: days.values().map(|day| day.digest).collect(),
    });
    RecordingReply {
        can_record: health.can_record(),
        has_archive_failure: health.has_archive_failure,
        stamp,
        mounts: mounts.collect(),
        ..RecordingReply::default()
    }
}
