//! Notes the features of a backup that have no equivalent.

use autoradio_azuracast::{Database, Schema};
use autoradio_text::redact;

use super::Planner;
use crate::import::azuracast::notes::Notes;

impl Planner<'_> {
    pub(super) fn note_remainder(&mut self) {
        let station = self.station;
        for key in station.backend.keys().filter(|key| key.starts_with("custom_config")) {
            self.note(
                key,
                "Liquidsoap code does not run here. Rebuild it with dayparts, clocks and \
                inserts, or let your own Liquidsoap send to the mount.",
            );
        }
        for remote in &station.remotes {
            let text = match remote.enable_autodj {
                true => "autoradio does not send to other servers. Let that server relay the mount instead.",
                false => "Other servers are not listed on the public page, and their listeners are not counted.",
            };
            self.note(&format!("remote relay {}{}", redact::origin(&remote.url), remote.mount), text);
        }
        for name in &station.sftp_users {
            self.note(
                &format!("SFTP user {name}"),
                "There is no SFTP. Upload in the console, or use radioctl library sync.",
            );
        }
        self.note_remaining_settings();
    }

    fn note_remaining_settings(&mut self) {
        let station = self.station;
        let (frontend, backend) = (&station.frontend, &station.backend);
        let is_processed =
            !matches!(backend.text("audio_processing_method").as_str(), "" | "none") || backend.flag("nrj");
        let has_branding = station.branding.keys().any(|key| key != "default_album_art_url");
        for (applies, text) in [
            (
                !station.is_enabled,
                "The station is disabled in AzuraCast, so its mounts have no playlists. Add them on the \
                mount's tab Playlists.",
            ),
            (
                is_processed,
                "Its audio processing, such as Stereo Tool or master_me, is not imported. Tracks play at an \
                even loudness; for DJs, run radioctl edit-mount MOUNT --level-djs.",
            ),
            (
                backend.flag("record_streams"),
                "Its DJs are not recorded here until you run radioctl edit-mount MOUNT --record 30d. \
                Earlier recordings stay in the backup.",
            ),
            (
                !station.fallback_path.is_empty(),
                "Backups lack the fallback file. Download it from AzuraCast, and run radioctl put-file FILE \
                and radioctl edit-mount MOUNT --add-fallback file:FILE.",
            ),
            (
                station.enable_on_demand,
                "Listeners cannot play single tracks on demand. Publish them as episodes with radioctl episode add.",
            ),
            (
                has_branding,
                "Its custom CSS, scripts and texts are not imported. Give the mount a logo and a colour in \
                its settings.",
            ),
            (
                !frontend.text("custom_config").is_empty(),
                "Its own Icecast or SHOUTcast configuration is not imported. Set the equivalents with \
                radioctl edit-mount MOUNT.",
            ),
            (
                !frontend.list("allowed_ips").is_empty(),
                "Its allowed addresses are not imported, so the banned countries apply to them too.",
            ),
            (
                !frontend.text("admin_pw").is_empty(),
                "Icecast's admin and relay passwords are not imported. A panel logs in with the source \
                password, and a relay needs none.",
            ),
        ] {
            if applies {
                self.note("", text);
            }
        }
    }
}

/// Notes what belongs to no station.
pub(in super::super) fn installation_notes(database: &Database, notes: &mut Notes) {
    if database.is_newer() {
        notes.add(format!(
            "The backup is from an AzuraCast after {}. Its newer settings are skipped, so compare the result with \
            radioctl programme MOUNT.",
            Schema::newest().release
        ));
    }
    let has_rows = |tables: &[&str]| tables.iter().any(|table| database.skipped_tables.contains(*table));
    for (applies, text) in [
        (
            has_rows(&["song_history", "listener", "analytics"]),
            "The history of songs and listeners is not imported. Export the reports that you need from AzuraCast.",
        ),
        (has_rows(&["api_keys"]), "API keys are not imported. Create tokens with radioctl api-token create."),
        (has_rows(&["relays"]), "AzuraRelay servers are not imported. Let them join the cluster as nodes."),
        (
            true,
            "Uploaded logos and backgrounds, and the settings of the installation, such as mail, HTTPS and \
            backups, are not imported. Set them in the console under Settings.",
        ),
    ] {
        if applies {
            notes.add(text);
        }
    }
}
