//! A stream's name, description, genre and URL. As in Icecast, a mount's setting overrides what its source announces.
//!
//! Without a setting, the source's text is shown as it was sent, even if it is a placeholder such as libshout's "no name".

use std::collections::BTreeMap;

use autoradio_machine::{Catalog, Mount, MountName};

/// The keys of [`autoradio_icy::head::RequestHead::ice`] for which a mount has a setting.
const CONFIGURABLE_KEYS: [&str; 4] = ["name", "description", "genre", "url"];
/// The maximum number of mounts that are searched for a setting: the mount, its transcoding input, and so on. The limit
/// also ends the search if transcoding mounts form a loop.
const SEARCHED_MOUNTS_MAX: usize = 8;

/// The mount's stream detail for `key`, which is a key of [`autoradio_icy::head::RequestHead::ice`]. The returned text is never
/// empty.
#[must_use]
pub fn value<'a>(catalog: &'a Catalog, name: &MountName, key: &str) -> Option<&'a str> {
    let announced = || catalog.origins.get(name)?.origin.ice.get(key).map(String::as_str);
    configured(catalog, name, key).or_else(announced).filter(|text| !text.is_empty())
}

/// Everything that the mount's source announced, with the mount's settings applied.
#[must_use]
pub fn of_mount(catalog: &Catalog, name: &MountName) -> BTreeMap<String, String> {
    let mut info = catalog.origins.get(name).map(|claim| claim.origin.ice.clone()).unwrap_or_default();
    let settings = CONFIGURABLE_KEYS.into_iter().filter_map(|key| Some((key, configured(catalog, name, key)?)));
    info.extend(settings.map(|(key, text)| (key.to_owned(), text.to_owned())));
    info
}

/// The mount's setting for `key`. A transcoding mount without the setting inherits it from its input.
#[must_use]
pub fn configured<'a>(catalog: &'a Catalog, name: &MountName, key: &str) -> Option<&'a str> {
    let mounts =
        std::iter::successors(catalog.mounts.get(name), |mount| catalog.mounts.get(&mount.transcode.as_ref()?.source));
    mounts.take(SEARCHED_MOUNTS_MAX).find_map(|mount| setting(mount, key))
}

/// Returns `value`, or Icecast's placeholder for `key` if `value` is empty. Widgets and directories expect a name, a
/// description and a genre.
#[must_use]
pub fn or_placeholder<'a>(key: &str, value: &'a str) -> &'a str {
    match (key, value) {
        ("name", "") => "Unspecified name",
        ("description", "") => "Unspecified description",
        ("genre", "") => "various",
        _ => value,
    }
}

fn setting<'a>(mount: &'a Mount, key: &str) -> Option<&'a str> {
    let text = match key {
        "name" => &mount.title,
        "description" => &mount.description,
        "genre" => &mount.genre,
        "url" => &mount.url,
        _ => return None,
    };
    text.as_deref().filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::{Claim, Origin};

    use super::*;

    #[test]
    fn settings_override_the_source_one_by_one() {
        let (name, mut catalog) = (MountName::parse("/a").unwrap(), Catalog::default());
        let ice = [("name", "no name"), ("genre", "jazz"), ("url", "")].map(|(key, text)| (key.into(), text.into()));
        let origin = Arc::new(Origin { ice: ice.into(), ..Origin::default() });
        catalog.origins.insert(name.clone(), Claim { epoch: 1, origin });
        catalog.mounts.insert(name.clone(), Mount::default().into());
        assert_eq!(value(&catalog, &name, "name"), Some("no name"));
        let mount = Mount { title: Some("Radio".into()), genre: Some(String::new()), ..Mount::default() };
        catalog.mounts.insert(name.clone(), mount.into());
        assert_eq!(CONFIGURABLE_KEYS.map(|key| value(&catalog, &name, key)), [Some("Radio"), None, Some("jazz"), None]);
        assert_eq!(of_mount(&catalog, &name)["name"], "Radio");
    }
}
