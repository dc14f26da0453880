//! Parameters that several routes have.

use serde::Deserialize;
use utoipa::IntoParams;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct MountPath {
    /// The mount's name without its first slash. Encode further slashes as `%2F`.
    #[param(example = "live.mp3")]
    mount: String,
}

impl MountPath {
    /// The mount's name, with its first slash.
    pub(super) fn name(&self) -> String {
        format!("/{}", self.mount)
    }
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct NamePath {
    pub(super) name: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct IdPath {
    pub(super) id: u64,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Search {
    /// Lists only the items that contain this text, in any case.
    q: Option<String>,
}

impl Search {
    /// Returns a test of whether any of an item's texts matches.
    pub(super) fn matcher(&self) -> impl Fn(&[&str]) -> bool + use<> {
        let wanted = self.q.as_deref().unwrap_or_default().trim().to_lowercase();
        move |texts: &[&str]| wanted.is_empty() || texts.iter().any(|text| text.to_lowercase().contains(&wanted))
    }
}
