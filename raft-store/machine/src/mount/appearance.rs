//! The logo and the colour of a mount. A transcoding mount has those of its input, and the default is the cluster's.

use autoradio_text::{InvalidValue, invalid};

use super::{Mount, check_cover, uploaded_cover};
use crate::{Catalog, FileName, MountName, Setting};

/// A picture, as a setting names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Picture<'a> {
    /// An http or https URL.
    Remote(&'a str),
    /// An uploaded file.
    File(FileName),
}

impl<'a> Picture<'a> {
    /// Reads `file:NAME` or a URL. `None` for a URL with a login, which must not be published.
    #[must_use]
    pub fn of(setting: &'a str) -> Option<Self> {
        let is_public = setting.split('/').nth(2).is_some_and(|host| !host.contains('@'));
        uploaded_cover(setting).map(Self::File).or(is_public.then_some(Self::Remote(setting)))
    }
}

impl Mount {
    /// The uploaded file that `station_logo` names.
    #[must_use]
    pub fn logo_file(&self) -> Option<FileName> {
        uploaded_cover(self.station_logo.as_deref()?)
    }

    pub(super) fn check_appearance(&self) -> Result<(), InvalidValue> {
        check_cover(self.station_logo.as_deref())
            .map_err(|_| invalid!("the logo must be an http or https URL, or file:NAME").in_field("station_logo"))?;
        let is_color = |text: &str| Setting::StationColor.parse(text).is_ok_and(|color| !color.is_empty());
        if self.station_color.as_deref().is_some_and(|text| !is_color(text)) {
            return Err(
                invalid!("give a colour as 3 or 6 hexadecimal digits, such as #4f3fd0").in_field("station_color")
            );
        }
        Ok(())
    }
}

impl Catalog {
    fn inherited<'a>(&'a self, name: &MountName, field: impl Fn(&'a Mount) -> &'a Option<String>) -> Option<&'a str> {
        self.ruling_mounts(name).into_iter().find_map(|(_, mount)| field(mount).as_deref())
    }

    /// The logo of a mount, or else that of the whole site.
    #[must_use]
    pub fn logo(&self, mount: Option<&MountName>) -> Option<Picture<'_>> {
        let own = mount.and_then(|name| Picture::of(self.inherited(name, |mount| &mount.station_logo)?));
        own.or_else(|| Picture::of(self.settings.get(&Setting::StationLogo)?))
    }

    /// The mount's own colour, as `#rrggbb`.
    #[must_use]
    pub fn own_color(&self, name: &MountName) -> Option<String> {
        Setting::StationColor.parse(self.inherited(name, |mount| &mount.station_color)?).ok()
    }

    /// Whether the mount has its own logo or colour. Links to the mount then lead to its own public page.
    #[must_use]
    pub fn has_own_appearance(&self, name: &MountName) -> bool {
        self.ruling_mounts(name).iter().any(|(_, mount)| mount.station_logo.is_some() || mount.station_color.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Codec, Transcode};

    /// Stored mounts must stay readable.
    const STORED: &str =
        r##"{"username":"source","password_hash":"$argon2id$x","station_logo":"file:a.png","station_color":"F80"}"##;

    #[test]
    fn copy_has_the_appearance_of_its_input_and_other_mounts_that_of_the_site() {
        let [jazz, copy, other] = ["/jazz", "/jazz.opus", "/other"].map(|name| MountName::parse(name).unwrap());
        let (mut catalog, stored) = (Catalog::default(), Mount::parse_for_write(STORED.as_bytes(), b"").unwrap());
        let transcode = Some(Transcode::new(jazz.clone(), Codec::Opus));
        catalog.mounts.insert(jazz, stored.into());
        catalog.mounts.insert(copy.clone(), Mount { transcode, ..Mount::default() }.into());
        catalog.mounts.insert(other.clone(), Mount::default().into());
        catalog.settings = crate::Settings::from([(Setting::StationLogo, "https://a.test/b.png".into())]).into();
        assert_eq!(catalog.logo(Some(&copy)), Some(Picture::File("a.png".parse().unwrap())));
        assert_eq!(catalog.logo(Some(&other)), Some(Picture::Remote("https://a.test/b.png")));
        assert_eq!([catalog.own_color(&copy), catalog.own_color(&other)], [Some("#ff8800".into()), None]);
    }

    #[test]
    fn invalid_values_are_rejected_and_a_login_is_not_published() {
        for (valid, invalid) in [("F80", "red"), ("F80", "#123;}"), ("F80", ""), ("file:a.png", "javascript:1")] {
            assert!(Mount::parse_for_write(STORED.replace(valid, invalid).as_bytes(), b"").is_err(), "{invalid}");
        }
        assert_eq!([Picture::of("https://ann:secret@a.test/b.png"), Picture::of("")], [None, None]);
    }
}
