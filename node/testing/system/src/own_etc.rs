//! A private `/etc` for a program on a host.

use std::{fs, path::Path};

/// Fills `etc` with the system's users and groups, plus `groups` in `/etc/group` format. The caller may add more files.
/// Returns a command prefix that mounts the folder as `/etc` for that one program.
#[must_use]
pub fn own_etc(etc: &Path, groups: &str) -> Vec<String> {
    for name in ["passwd", "nsswitch.conf"] {
        fs::copy(Path::new("/etc").join(name), etc.join(name)).expect("a file of /etc is copied");
    }
    let system = fs::read_to_string("/etc/group").expect("there are groups");
    let other = system.lines().filter(|line| !line.starts_with("autoradio-admin:")).collect::<Vec<_>>().join("\n");
    fs::write(etc.join("group"), format!("{other}\n{groups}")).expect("a file in the own /etc");
    // `ip netns exec` has already given the program its own mount namespace.
    let script = format!("cat /etc/hosts >{0}/hosts && mount --bind {0} /etc && exec \"$@\"", etc.display());
    ["bash", "-c", &script, "own-etc"].map(str::to_owned).to_vec()
}
