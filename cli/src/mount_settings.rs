//! Command-line options for mount settings, built from the table in `autoradio_settings`.

use autoradio_proto::admin::{MountSettings, TranscodeSettings};
use autoradio_settings::{ALL, Json, Kind, Setting};
use clap::{
    Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches, builder::PossibleValuesParser, error::ErrorKind,
    value_parser,
};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The placeholder of settings whose values are URLs.
const URL: &str = "URL";

/// The options of `create-mount` and `edit-mount`.
pub(crate) type Settings = Options<MountSettings>;
/// The options of `create-transcoding-mount` and `edit-transcoding-mount`.
pub(crate) type TranscodeArgs = Options<TranscodeSettings>;

/// An API message whose fields are settings.
pub(crate) trait Message: Clone + DeserializeOwned {
    fn settings() -> &'static [Setting];
}

impl Message for MountSettings {
    fn settings() -> &'static [Setting] {
        ALL
    }
}

impl Message for TranscodeSettings {
    fn settings() -> &'static [Setting] {
        ALL.iter().find(|setting| setting.name == "transcode").map_or(&[], Setting::members)
    }
}

/// An API message that is filled from the command line, where each setting has its own option.
#[derive(Clone, Debug, Default)]
pub(crate) struct Options<M>(M);

impl<M: Message> Options<M> {
    /// The message to send. It has only the settings that were given.
    pub(crate) fn to_wire(&self) -> M {
        self.0.clone()
    }
}

impl<M: Message> Args for Options<M> {
    fn augment_args(command: Command) -> Command {
        command.args(M::settings().iter().flat_map(options))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<M: Message> FromArgMatches for Options<M> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let message = serde_json::from_value(given_values(M::settings(), matches));
        message.map(Self).map_err(|error| Error::raw(ErrorKind::InvalidValue, error))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn options(setting: &'static Setting) -> Vec<Arg> {
    let default = setting.default.map(|default| format!(" [default: {default}]")).unwrap_or_default();
    let help = format!("{}{default}", setting.help);
    let option =
        Arg::new(setting.name).long(setting.name).aliases(setting.alias).required(setting.is_required).help(&help);
    vec![match setting.kind {
        Kind::Duration(_) | Kind::LongDuration(_) => {
            option.value_name("TIME").value_parser(move |text: &str| setting.kind.parse_duration(text))
        }
        Kind::Count(_) | Kind::Number(_) => option.value_name("NUMBER").value_parser(value_parser!(u32)),
        Kind::Integer => option.value_name("NUMBER").value_parser(value_parser!(i32)).allow_hyphen_values(true),
        Kind::Switch => boolean(option).num_args(0..=1).require_equals(true).default_missing_value("true"),
        Kind::OptionalBool => boolean(option),
        Kind::Flag => option.action(ArgAction::SetTrue),
        Kind::Text(placeholder) => option.value_name(placeholder),
        Kind::Choice(choices) => option.value_name("NAME").value_parser(PossibleValuesParser::new(choices)),
        Kind::List(URL, _) => {
            let option = option.help(format!("{help} [comma-separated; a comma inside a URL is kept]"));
            option
                .value_name(URL)
                .action(ArgAction::Append)
                .value_parser(|list: &str| Ok::<_, String>(split_urls(list)))
        }
        Kind::List(placeholder, _) => {
            let option = option.help(format!("{help} [comma-separated]"));
            option.value_name(placeholder).action(ArgAction::Append).value_delimiter(',')
        }
        Kind::Group([first, others @ ..]) => {
            let others = others.iter().flat_map(options).map(|other| other.requires(first.name));
            return options(first).into_iter().chain(others).collect();
        }
        Kind::Group([]) | Kind::Section(_) => return Vec::new(),
    }]
}

/// Splits a list at each comma that is followed by a scheme and `://`. `\,` is a comma that never splits the list. No
/// valid URL contains a backslash.
fn split_urls(list: &str) -> Vec<String> {
    let mut urls: Vec<String> = Vec::new();
    for part in list.split(',') {
        let starts_url =
            part.trim_start().split_once("://").is_some_and(|(scheme, _)| scheme.chars().all(char::is_alphabetic));
        match urls.last_mut() {
            Some(url) if url.ends_with('\\') || !starts_url => {
                *url = format!("{},{part}", url.strip_suffix('\\').unwrap_or(url))
            }
            _ => urls.push(part.trim_start().to_owned()),
        }
    }
    urls
}

fn boolean(option: Arg) -> Arg {
    option.value_name("true|false").value_parser(value_parser!(bool))
}

/// A JSON object with a field for each setting that was given.
fn given_values(settings: &[Setting], matches: &ArgMatches) -> Value {
    settings.iter().filter_map(|setting| Some((setting.field, given_value(setting, matches)?))).collect()
}

fn given_value(setting: &Setting, matches: &ArgMatches) -> Option<Value> {
    let name = setting.name;
    Some(match setting.kind {
        Kind::Duration(_) | Kind::LongDuration(_) | Kind::Count(_) | Kind::Number(_) => {
            (*matches.get_one::<u32>(name)?).into()
        }
        Kind::Integer => (*matches.get_one::<i32>(name)?).into(),
        Kind::Switch | Kind::OptionalBool => (*matches.get_one::<bool>(name)?).into(),
        Kind::Flag => matches.get_flag(name).then_some(true)?.into(),
        Kind::Text(_) | Kind::Choice(_) => matches.get_one::<String>(name)?.as_str().into(),
        Kind::List(URL, _) => matches.get_many::<Vec<String>>(name)?.flatten().cloned().collect(),
        Kind::List(..) => matches.get_many::<String>(name)?.cloned().collect(),
        Kind::Group(members) => given_value(members.first()?, matches).map(|_| given_values(members, matches))?,
        Kind::Section(_) => return None,
    })
}

/// The parser for the names that `--clear` accepts.
pub(crate) fn clearable() -> PossibleValuesParser {
    PossibleValuesParser::new(autoradio_settings::clearable())
}

/// The name of a setting that is turned on or has a value in `sent`, and is absent from `stored`.
pub(crate) fn first_missing(sent: &MountSettings, stored: &MountSettings) -> Option<&'static str> {
    let (sent, stored) = (Json::from(sent), Json::from(stored));
    let is_sent = |setting: &&Setting| setting.value_in(sent.object()).is_some_and(|value| *value != false);
    ALL.iter().filter(is_sent).find(|setting| setting.value_in(stored.object()).is_none()).map(|setting| setting.name)
}

impl Settings {
    /// Checks that an edit changes something, and does not both set and clear a setting.
    pub(crate) fn check_edit(&self, username: Option<&str>, clear: &[String]) -> Result<(), String> {
        let json = Json::from(&self.0);
        let given: Vec<_> = ALL.iter().filter(|it| it.value_in(json.object()).is_some()).map(|it| it.name).collect();
        if let Some(both) = clear.iter().find(|name| given.contains(&name.as_str())) {
            return Err(format!("--{both} and --clear {both} contradict each other: give only one of them"));
        }
        if username.is_none() && clear.is_empty() && given.is_empty() {
            return Err("nothing to change: give a setting, such as --title TEXT or --clear title".into());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::RelaySettings;

    use super::*;

    fn parse<M: Message>(line: &str) -> Result<M, Error> {
        let command = Options::<M>::augment_args(Command::new("test").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace())?;
        Options::<M>::from_arg_matches(&matches).map(|options| options.0)
    }

    #[test]
    fn edit_must_change_something_without_contradiction() {
        let clear = |name: &str| vec![name.to_owned()];
        let titled: Settings = Options(parse("--title T").unwrap());
        assert!(Settings::default().check_edit(None, &[]).is_err());
        assert!(titled.check_edit(None, &clear("title")).is_err());
        assert!(titled.check_edit(None, &clear("url")).is_ok());
        assert!(Settings::default().check_edit(Some("anna"), &[]).is_ok());
        let silent: Settings = Options(parse("--fallback silence").unwrap());
        assert!(silent.check_edit(None, &[]).is_ok() && silent.check_edit(None, &clear("fallback")).is_err());
    }

    #[test]
    fn setting_that_a_node_dropped_is_noticed() {
        let (sent, stored) = (parse("--title T --hidden=false --private").unwrap(), parse("--title T").unwrap());
        assert_eq!((first_missing(&sent, &stored), first_missing(&stored, &sent)), (Some("private"), None));
    }

    #[test]
    fn options_of_every_kind_reach_the_message() {
        let line = "--hold 2m --max-listeners 9 --sid 3 --hls-aac --public=false --chain false --genre Jazz \
                    --fallback /a,/b --fallback silence --relay http://a.test --allow-private";
        let expected = MountSettings {
            hold_ms: Some(120_000),
            max_listeners: Some(9),
            sid: Some(3),
            hls_aac: Some(true),
            public: Some(false),
            chain: Some(false),
            genre: Some("Jazz".into()),
            fallback: vec!["/a".into(), "/b".into(), "silence".into()],
            relay: Some(RelaySettings { urls: vec!["http://a.test".into()], on_demand: false, allow_private: true }),
            ..MountSettings::default()
        };
        assert_eq!(parse::<MountSettings>(line).unwrap(), expected);
        assert_eq!(parse::<MountSettings>("").unwrap(), MountSettings::default());
        let transcode: TranscodeSettings =
            parse("--source /a --format vorbis --quality -1 --samplerate 48000").unwrap();
        assert_eq!((transcode.codec.as_str(), transcode.quality), ("vorbis", Some(-1)));
        assert_eq!((transcode.source.as_str(), transcode.samplerate_hz), ("/a", Some(48_000)));
    }

    #[test]
    fn comma_separates_relay_urls_only_before_a_scheme() {
        for (line, expected) in [
            ("--relay http://a/1,https://b/2 --relay http://c", &["http://a/1", "https://b/2", "http://c"][..]),
            (
                "--relay http://a/i/x_,64,128,.csmil/a.m3u8,http://b",
                &["http://a/i/x_,64,128,.csmil/a.m3u8", "http://b"],
            ),
            ("--relay http://a/?ids=1,2&next=http://b,", &["http://a/?ids=1,2&next=http://b,"]),
            (r"--relay http://a/?via=x\,http://b", &["http://a/?via=x,http://b"]),
            ("--relay http://a,ftp://b", &["http://a", "ftp://b"]),
        ] {
            assert_eq!(parse::<MountSettings>(line).unwrap().relay.unwrap().urls, expected, "{line}");
        }
    }

    #[test]
    fn incomplete_or_invalid_options_are_rejected() {
        for line in ["--relay-on-demand", "--allow-private", "--chain", "--sid -1", "--hold 1:30", "--source /a"] {
            assert!(parse::<MountSettings>(line).is_err(), "{line}");
        }
        for line in ["--source /a", "--codec mp3", "--source /a --codec wav"] {
            assert!(parse::<TranscodeSettings>(line).is_err(), "{line}");
        }
    }
}
