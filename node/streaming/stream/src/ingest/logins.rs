//! Finds the accounts that a login may refer to. Programs that have no user name field send `name:password` or
//! `name,password` as the password.

use autoradio_cluster::password::is_quick;
use autoradio_machine::Mount;
use subtle::ConstantTimeEq;

/// The characters that may separate a name from its password.
const SEPARATORS: [char; 2] = [':', ','];

/// One interpretation of a login, as an account and a password. It has no `Debug` implementation, so that no password
/// is logged.
pub(super) struct Reading<'a> {
    /// The DJ's name, or the empty string for the mount's own user. `None` if the login names no user.
    pub(super) account: Option<&'a str>,
    pub(super) hash: &'a str,
    pub(super) password: &'a str,
    /// False for an unknown user name. The password is checked anyway, so that a wrong name takes as long as a wrong
    /// password.
    pub(super) is_user_valid: bool,
}

/// The interpretations of a login, in the order in which to check them. If the password starts with an account's name
/// and a separator, the first interpretation splits it there. The last interpretation uses the whole password, so a
/// password may contain separators.
pub(super) fn readings<'a>(mount: &'a Mount, user: Option<&'a str>, password: &'a str) -> Vec<Reading<'a>> {
    let is_account = |name: &str| name == mount.username || mount.dj_for_login(name).is_some();
    // Prefer the longest name, because a name may contain a comma.
    let split = password.rmatch_indices(SEPARATORS).map(|(at, _)| at).find(|at| is_account(&password[..*at]));
    let named = split.map(|at| reading(mount, Some(&password[..at]), &password[at + 1..]));
    named.into_iter().chain([reading(mount, user, password)]).collect()
}

/// For a login without a user name, returns one candidate login per DJ, each with the given password. A DJ whose
/// password hash is slow to verify is included only while that DJ is on air.
pub(super) fn unnamed_djs<'a>(
    mount: &'a Mount,
    on_air: Option<&'a str>,
    password: &'a str,
) -> impl Iterator<Item = Reading<'a>> {
    let djs = mount.djs.iter().filter(move |(name, dj)| on_air == Some(name.as_str()) || is_quick(&dj.password_hash));
    djs.map(move |(name, _)| reading(mount, Some(name.as_str()), password))
}

fn reading<'a>(mount: &'a Mount, user: Option<&'a str>, password: &'a str) -> Reading<'a> {
    match user.and_then(|user| mount.dj_for_login(user)) {
        Some((name, dj)) => Reading { account: Some(name), hash: &dj.password_hash, password, is_user_valid: true },
        None => {
            let is_user_valid = user.is_none_or(|user| user.as_bytes().ct_eq(mount.username.as_bytes()).into());
            Reading { account: user.map(|_| ""), hash: &mount.password_hash, password, is_user_valid }
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Dj;

    use super::*;

    #[test]
    fn password_is_split_only_after_the_name_of_an_account() {
        let djs = ["anna", "anna,ben"].map(|name| (name.into(), Dj { password_hash: name.into(), ..Dj::default() }));
        let mount =
            Mount { username: "studio".into(), password_hash: "own".into(), djs: djs.into(), ..Mount::default() };
        for (user, password, expected) in [
            (Some("studio"), "a:b,c", "own=a:b,c"),
            (Some("studio"), "anna:a:b", "anna=a:b own=anna:a:b"),
            (Some("source"), "anna,a", "anna=a"),
            (Some("source"), "studio:a", "own=a"),
            (Some("source"), "a", ""),
            (Some("anna"), "anna:a", "anna=a anna=anna:a"),
            (None, "anna,ben,a", "anna,ben=a own=anna,ben,a"),
            (Some("ANNA"), "a", "anna=a"),
            (None, "Anna:a", "anna=a own=Anna:a"),
            (None, "é:", "own=é:"),
        ] {
            let valid = readings(&mount, user, password).into_iter().filter(|reading| reading.is_user_valid);
            let found: Vec<_> = valid.map(|reading| format!("{}={}", reading.hash, reading.password)).collect();
            assert_eq!(found.join(" "), expected, "{user:?} {password}");
        }
    }
}
