//! The next step that a message suggests. radioctl prints it as a command, and the console shows it as a link.

use std::fmt;

use crate::shell;

/// Whether an action only shows something.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Shows,
    Changes,
}

/// Turns rows of the form `Variant: "name", "command", Effect` into [`Action`].
macro_rules! actions {
    ($($action:ident: $name:literal, $command:literal, $effect:ident;)*) => {
        /// A job that both radioctl and the console can do. A message gives any other command as plain text.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Action {
            $(#[doc = concat!("`radioctl ", $command, "`")] $action,)*
        }

        impl Action {
            /// Every action.
            pub const ALL: &[Self] = &[$(Self::$action),*];

            /// The stable name in JSON and in gRPC details.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$action => $name),* }
            }

            /// radioctl's command, without arguments.
            #[must_use]
            pub const fn command(self) -> &'static str {
                match self { $(Self::$action => $command),* }
            }

            const fn effect(self) -> Effect {
                match self { $(Self::$action => Effect::$effect),* }
            }
        }
    };
}

actions! {
    ShowStatus: "show_status", "status", Shows;
    RunDoctor: "run_doctor", "doctor", Shows;
    ListNodes: "list_nodes", "node list", Shows;
    AddNode: "add_node", "token create", Changes;
    RemoveNode: "remove_node", "node remove", Changes;
    ListMounts: "list_mounts", "list-mounts", Shows;
    ShowMount: "show_mount", "show-mount", Shows;
    EditMount: "edit_mount", "edit-mount", Changes;
    CreateTranscodingMount: "create_transcoding_mount", "create-transcoding-mount", Changes;
    EditTranscodingMount: "edit_transcoding_mount", "edit-transcoding-mount", Changes;
    ListDjs: "list_djs", "dj list", Shows;
    ListListenerAccounts: "list_listener_accounts", "listener list", Shows;
    AddListenerAccount: "add_listener_account", "listener add", Changes;
    ListShows: "list_shows", "show list", Shows;
    EditShow: "edit_show", "show edit", Changes;
    ListEpisodes: "list_episodes", "episode list", Shows;
    ListShowUploads: "list_show_uploads", "episode uploads", Shows;
    ListTracks: "list_tracks", "library list", Shows;
    AddTracks: "add_tracks", "library add", Changes;
    ListMissingAudio: "list_missing_audio", "library missing", Shows;
    ListUnfinishedUploads: "list_unfinished_uploads", "library unfinished", Shows;
    ListPlaylists: "list_playlists", "playlist list", Shows;
    CreatePlaylist: "create_playlist", "playlist create", Changes;
    EditPlaylist: "edit_playlist", "playlist edit", Changes;
    ShowQueue: "show_queue", "queue", Shows;
    ShowProgramme: "show_programme", "programme", Shows;
    ShowHistory: "show_history", "history", Shows;
    ListDownloads: "list_downloads", "download list", Shows;
    EditDownload: "edit_download", "download edit", Changes;
    ListFiles: "list_files", "list-files", Shows;
    UploadFile: "upload_file", "put-file", Changes;
    ListRecordings: "list_recordings", "recording list", Shows;
    EmptyBin: "empty_bin", "bin empty", Changes;
    ListBackups: "list_backups", "backup list", Shows;
    ResetBackup: "reset_backup", "backup reset", Changes;
    SetClusterSetting: "set_cluster_setting", "cluster set", Changes;
    ShowCertificate: "show_certificate", "cert show", Shows;
    ListAlerts: "list_alerts", "alert list", Shows;
    ListHooks: "list_hooks", "hook list", Shows;
    ListUsers: "list_users", "user list", Shows;
    DisableAuth: "disable_auth", "auth disable", Changes;
    ListApiTokens: "list_api_tokens", "api-token list", Shows;
    RevokeApiToken: "revoke_api_token", "api-token revoke", Changes;
}

impl Action {
    /// The action with this [`Action::name`].
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|action| action.name() == name)
    }

    /// The action on one mount.
    #[must_use]
    pub fn on(self, mount: impl fmt::Display) -> Advice {
        Advice { mount: Some(mount.to_string()), ..self.into() }
    }

    /// The action with these arguments, which must be quoted for a shell.
    #[must_use]
    pub fn with(self, arguments: impl Into<String>) -> Advice {
        Advice::from(self).with(arguments)
    }

    /// The words between a reason and the command. The reason for a change ends with the instruction.
    const fn lead(self) -> &'static str {
        match self.effect() {
            Effect::Shows => "; see radioctl ",
            Effect::Changes => ": radioctl ",
        }
    }
}

/// An action and its object. It is displayed as the end of a message, such as `; see radioctl dj list /live.mp3`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    /// The job.
    pub action: Action,
    /// The mount that it concerns.
    pub mount: Option<String>,
    /// The command's further arguments, quoted for a shell. Words in capitals are placeholders.
    pub arguments: String,
}

impl Advice {
    /// The advice with these further arguments, which must be quoted for a shell.
    #[must_use]
    pub fn with(self, arguments: impl Into<String>) -> Self {
        Self { arguments: arguments.into(), ..self }
    }

    /// The whole command line.
    #[must_use]
    pub fn command(&self) -> String {
        format!("radioctl {}", self.words())
    }

    fn words(&self) -> String {
        let mount = self.mount.as_ref().map(shell::quote).unwrap_or_default();
        let words = [self.action.command(), &mount, &self.arguments];
        words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
    }

    /// The name of the mount's or the cluster's setting that is to be changed.
    #[must_use]
    pub fn setting(&self) -> Option<&str> {
        let mut words = self.arguments.split([' ', '=']).filter(|word| !["", "--clear"].contains(word));
        let has_setting = matches!(self.action, Action::EditMount | Action::SetClusterSetting);
        words
            .next()
            .filter(|_| has_setting)
            .map(|word| word.trim_start_matches("--").trim_start_matches("add-").trim_start_matches("remove-"))
    }

    /// Splits a text into its beginning and the displayed advice at its end.
    pub(crate) fn split_off(text: &str) -> Option<(&str, Self)> {
        let (before, words) = text.rsplit_once("radioctl ")?;
        let (action, rest) = Action::ALL.iter().find_map(|action| {
            let rest = words.strip_prefix(action.command())?;
            Some((*action, if rest.is_empty() { rest } else { rest.strip_prefix(' ')? }))
        })?;
        let reason = before.strip_suffix(action.lead().strip_suffix("radioctl ")?)?;
        let (mount, arguments) = match rest.strip_prefix('\'') {
            Some(quoted) => quoted.split_once('\'').map(|(word, rest)| (word, rest.trim_start()))?,
            None => rest.split_once(' ').unwrap_or((rest, "")),
        };
        let on_mount = action.on(mount).with(arguments);
        let is_on_mount = action != Action::ResetBackup && mount.starts_with('/') && on_mount.words() == words;
        Some((reason, if is_on_mount { on_mount } else { action.with(rest) }))
    }
}

impl From<Action> for Advice {
    fn from(action: Action) -> Self {
        Self { action, mount: None, arguments: String::new() }
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.action.lead(), self.words())
    }
}

/// Displays the action as advice without an object.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Advice::from(*self).fmt(f)
    }
}
