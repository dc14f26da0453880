//! The machine's users and groups. The lookups may block, because a directory service may provide them.

use nix::unistd::{Group, Uid, User, geteuid};

/// Members of this group may administer the cluster, if the group exists.
pub const ADMIN_GROUP: &str = "autoradio-admin";

fn user(uid: u32) -> Option<User> {
    User::from_uid(Uid::from_raw(uid)).ok().flatten()
}

fn admin_group() -> Option<Group> {
    Group::from_name(ADMIN_GROUP).ok().flatten()
}

#[must_use]
pub fn user_name(uid: u32) -> Option<String> {
    user(uid).map(|user| user.name)
}

#[must_use]
pub fn admin_group_id() -> Option<u32> {
    admin_group().map(|group| group.gid.as_raw())
}

/// Whether the account is root, this process's, or in [`ADMIN_GROUP`]. These are the accounts that can open the admin
/// socket.
#[must_use]
pub fn is_administrator(uid: u32) -> bool {
    let is_member =
        || user(uid).zip(admin_group()).is_some_and(|(user, it)| user.gid == it.gid || it.mem.contains(&user.name));
    uid == 0 || uid == geteuid().as_raw() || is_member()
}
