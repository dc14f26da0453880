//! Chooses the picture for a song or a mount.

use autoradio_icy::target::percent_encode;
use autoradio_machine::{Catalog, FileName, MountName, Picture, library::TrackId, show::Show};
use autoradio_text::Title;
use url::Url;

use super::broadcast::query_value;

/// The path of the picture for mounts without a cover.
pub(crate) const DEFAULT_PATH: &str = "/static/public/cover.png";
/// The endings that mark a title's URL as a picture. The web player uses the same list.
const IMAGE_EXTENSIONS: [&str; 6] = ["jpg", "jpeg", "png", "webp", "gif", "avif"];

/// Where a picture comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cover {
    /// An http or https URL.
    Remote(String),
    /// An uploaded file, and the listed mount whose setting names it.
    File(MountName, FileName),
    /// The path of a logo, or of a track's or a show's cover.
    Path(String),
    Default,
}

impl Cover {
    /// The mount's `cover` setting, or else its logo. A transcoded mount without one has the cover of its input.
    pub(crate) fn of_mount(catalog: &Catalog, name: &MountName) -> Self {
        let configured = catalog.ruling_mounts(name).into_iter().find_map(|(name, mount)| match mount.cover_file() {
            Some(file) => Some(Self::File(name.clone(), file)),
            None => web_url(mount.cover.as_deref()?).map(|url| Self::Remote(url.into())),
        });
        configured.or_else(|| Self::logo(catalog, Some(name))).unwrap_or(Self::Default)
    }

    /// The logo of a mount, or of the whole site.
    pub(crate) fn logo(catalog: &Catalog, mount: Option<&MountName>) -> Option<Self> {
        match (catalog.logo(mount)?, mount.filter(|_| catalog.logo(mount) != catalog.logo(None))) {
            (Picture::Remote(url), _) => web_url(url).map(|url| Self::Remote(url.into())),
            (Picture::File(_), None) => Some(Self::Path("/api/logo".into())),
            (Picture::File(_), Some(mount)) => {
                Some(Self::Path(format!("/api/logo?mount={}", query_value(mount.as_str()))))
            }
        }
    }

    /// The own cover of a show of `mount`.
    pub(crate) fn of_show(mount: &MountName, show: &Show) -> Option<Self> {
        let uploaded = autoradio_podcast::cover_path(mount, show).map(Self::Path);
        uploaded.or_else(|| web_url(show.cover.as_deref()?).map(|url| Self::Remote(url.into())))
    }

    /// The picture that the source sent with a title. `StreamUrl` is often a web page, so its ending decides.
    pub(crate) fn of_title(title: &Title) -> Option<Self> {
        if title.url().strip_prefix("/api/covers/").and_then(|rest| track_of(rest.split("?v=").next()?)).is_some() {
            return Some(Self::Path(title.url().into()));
        }
        let is_image = |part: &str| {
            part.rsplit_once('.')
                .is_some_and(|(_, ending)| IMAGE_EXTENSIONS.iter().any(|it| it.eq_ignore_ascii_case(ending)))
        };
        let url = web_url(title.url()).filter(|url| is_image(url.path()) || url.query().is_some_and(is_image))?;
        Some(Self::Remote(url.into()))
    }

    /// The picture's URL. `base` is the node's own URL, or empty for a relative URL.
    pub(crate) fn url(&self, base: &str) -> String {
        match self {
            Self::Remote(url) => url.clone(),
            Self::File(mount, _) => {
                format!("{base}/api/cover/{}", percent_encode(mount.as_str().trim_start_matches('/'), b"-._~"))
            }
            Self::Path(path) => format!("{base}{path}"),
            Self::Default => format!("{base}{DEFAULT_PATH}"),
        }
    }
}

/// The track whose cover has this file name.
pub(crate) fn track_of(file: &str) -> Option<TrackId> {
    file.strip_suffix(".jpg")?.parse().ok()
}

/// Parses a URL that may be published: http or https, and without a login.
pub(crate) fn web_url(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok()?;
    (matches!(url.scheme(), "http" | "https") && url.username().is_empty() && url.password().is_none()).then_some(url)
}
