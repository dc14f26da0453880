//! The ports of SHOUTcast v1 sources, and the mounts that a password may belong to.

use std::collections::BTreeSet;

use autoradio_machine::{Catalog, MountName};

/// The stream id that encoders use by default.
const DEFAULT_SID: u32 = 1;

/// A mount and the password to check against it.
pub type Candidate<'a> = (MountName, &'a str);

/// The ports on which mounts accept SHOUTcast sources.
#[must_use]
pub fn source_ports(catalog: &Catalog) -> BTreeSet<u16> {
    catalog.mounts.values().filter_map(|mount| mount.shoutcast_source_port()).collect()
}

/// The HTTP ports to which SHOUTcast encoders send titles. Ports that are also source ports are omitted, because they
/// already serve HTTP.
#[must_use]
pub fn title_ports(catalog: &Catalog) -> BTreeSet<u16> {
    let sources = source_ports(catalog);
    sources.iter().map(|port| port.saturating_sub(1)).filter(|port| *port > 0 && !sources.contains(port)).collect()
}

/// The mounts to which a source on `port` may belong, in the order in which to check them. A password that ends in
/// `:#SID` selects the mount with that stream id. The whole password is then tried as well, because a real password may
/// have such an ending.
#[must_use]
pub fn source_candidates<'a>(catalog: &Catalog, port: u16, password: &'a str) -> Vec<Candidate<'a>> {
    with_passwords(catalog, &mounts_on(catalog, |own| own == port), password)
}

/// Lists the candidate mounts for a title update that has no `mount=`, in the order in which to check them. `port` is
/// the port on which the update arrived. `selected` is the mount that `sid=` selects, or the default mount.
#[must_use]
pub fn title_candidates<'a>(
    catalog: &Catalog,
    port: u16,
    (sid, selected): (Option<u32>, Option<MountName>),
    password: &'a str,
) -> Vec<Candidate<'a>> {
    let mut mounts = Vec::new();
    if sid.is_none_or(|sid| sid == DEFAULT_SID) {
        mounts = mounts_on(catalog, |own| own.checked_sub(1) == Some(port));
        mounts.extend(mounts_on(catalog, |own| own == port));
        if mounts.is_empty() {
            mounts.extend(selected.clone());
            mounts.extend(mounts_on(catalog, |_| true).into_iter().filter(|name| Some(name) != selected.as_ref()));
        }
    }
    if let Some(selected) = selected.filter(|selected| !mounts.contains(selected)) {
        mounts.push(selected);
    }
    with_passwords(catalog, &mounts, password)
}

/// The SHOUTcast mounts whose source port passes `is_wanted`. They are sorted by stream id. Mounts without an id come
/// last, sorted by name.
fn mounts_on(catalog: &Catalog, is_wanted: impl Fn(u16) -> bool) -> Vec<MountName> {
    let mut mounts: Vec<_> =
        catalog.mounts.iter().filter(|(_, mount)| mount.shoutcast_source_port().is_some_and(&is_wanted)).collect();
    mounts.sort_by_key(|(_, mount)| mount.sid.unwrap_or(u32::MAX));
    mounts.into_iter().map(|(name, _)| name.clone()).collect()
}

fn with_passwords<'a>(catalog: &Catalog, mounts: &[MountName], password: &'a str) -> Vec<Candidate<'a>> {
    let mut candidates = Vec::new();
    if let Some((bare, sid)) = password.rsplit_once(":#")
        && let Ok(sid) = sid.parse::<u32>()
    {
        match mounts.iter().find(|name| catalog.mounts.get(*name).is_some_and(|mount| mount.sid == Some(sid))) {
            Some(name) => candidates.push((name.clone(), bare)),
            None if sid == DEFAULT_SID => candidates.extend(mounts.iter().map(|name| (name.clone(), bare))),
            None => {}
        }
    }
    candidates.extend(mounts.iter().map(|name| (name.clone(), password)));
    candidates
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Mount;

    use super::*;

    fn catalog() -> Catalog {
        let mut catalog = Catalog::default();
        for (name, shoutcast, shoutcast_port, sid) in [
            ("/a", true, None, None),
            ("/b", true, Some(8001), Some(2)),
            ("/c", true, Some(8002), None),
            ("/plain", false, Some(9001), Some(3)),
        ] {
            let mount = Mount { shoutcast, shoutcast_port, sid, ..Mount::default() };
            catalog.mounts.insert(MountName::parse(name).unwrap(), mount.into());
        }
        catalog
    }

    fn listed(candidates: &[Candidate<'_>]) -> String {
        candidates.iter().map(|(name, password)| format!("{name}={password}")).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_shoutcast_mounts_open_ports() {
        assert_eq!(source_ports(&catalog()), BTreeSet::from([8001, 8002]));
        assert_eq!(title_ports(&catalog()), BTreeSet::from([8000]));
    }

    #[test]
    fn port_and_stream_id_select_the_mounts_of_a_source() {
        for (port, password, expected) in [
            (8001, "p", "/b=p /a=p"),
            (8001, "p:#2", "/b=p /b=p:#2 /a=p:#2"),
            (8002, "p:#1", "/c=p /c=p:#1"),
            (8002, "p:#2", "/c=p:#2"),
            (9001, "p", ""),
        ] {
            assert_eq!(listed(&source_candidates(&catalog(), port, password)), expected);
        }
    }

    #[test]
    fn port_and_stream_id_select_the_mounts_of_a_title() {
        let plain = MountName::parse("/plain").ok();
        for (port, selection, expected) in [
            (8000, (None, None), "/b=p /a=p"),
            (8000, (Some(1), plain.clone()), "/b=p /a=p /plain=p"),
            (8000, (Some(3), plain.clone()), "/plain=p"),
            (8001, (None, None), "/c=p /b=p /a=p"),
            (80, (None, plain), "/plain=p /b=p /a=p /c=p"),
        ] {
            assert_eq!(listed(&title_candidates(&catalog(), port, selection, "p")), expected);
        }
    }
}
