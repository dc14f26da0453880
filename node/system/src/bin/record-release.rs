//! Records a release's test fixtures by running that release's binaries. `scripts/record-release` builds the binaries
//! and runs this program.

use std::{path::Path, process::ExitCode};

use autoradio_system::release::{Release, handover, interface, state};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [commit, binaries] = &arguments[..] else {
        eprintln!("usage: record-release COMMIT FOLDER-OF-ITS-BINARIES");
        return ExitCode::from(2);
    };
    let Some(release) = Release::all().into_iter().find(|release| release.commit == *commit) else {
        eprintln!("record-release: {commit} is not listed in scripts/releases.txt; add it there first");
        return ExitCode::from(2);
    };
    let binaries = Path::new(binaries);
    interface::record(&release, binaries);
    state::record(&release, binaries);
    if release.is_rolling {
        handover::record(&release, binaries);
    }
    println!("wrote {}", release.fixture("").display());
    ExitCode::SUCCESS
}
