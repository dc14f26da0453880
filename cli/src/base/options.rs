//! Command-line options for settings, built from the tables in `autoradio_settings`.

use std::marker::PhantomData;

use autoradio_proto::admin::{MountSettings, TranscodeSettings};
use autoradio_settings::{Json, Kind, Setting, Settings as Message};
use clap::{
    Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches,
    builder::{BoolishValueParser, PossibleValue, PossibleValuesParser},
    error::ErrorKind,
};
use serde_json::Value;

use super::{calendar::check_future, error::CliError, session::Session};

/// The placeholder of settings whose values are URLs.
const URL: &str = "URL";

/// The options of `create-mount` and `edit-mount`.
pub(crate) type Settings = Options<MountSettings>;
/// The options of `create-transcoding-mount` and `edit-transcoding-mount`.
pub(crate) type TranscodeArgs = Options<TranscodeSettings>;

/// An API message that is filled from the command line, where each setting has its own option. `ALL` includes the
/// settings that the `create` command takes as arguments.
#[derive(Clone, Debug, Default)]
pub(crate) struct Options<M, const ALL: bool = false> {
    message: M,
    /// The settings that are moments, as they were typed.
    times: Vec<(&'static Setting, String)>,
}

impl<M: Message, const ALL: bool> Options<M, ALL> {
    fn settings() -> impl Iterator<Item = &'static Setting> {
        M::TABLE.iter().filter(|setting| ALL || !setting.is_argument)
    }

    /// The message of a table without moments. It has only the settings that were given.
    pub(crate) fn to_wire(&self) -> M {
        self.message.clone()
    }

    /// The moments that were typed. [`Self::with_times`] takes their values.
    pub(crate) fn times(&self) -> &[(&'static Setting, String)] {
        &self.times
    }

    /// The message, with the milliseconds of each of [`Self::times`].
    pub(crate) fn with_times(&self, times_ms: Vec<u64>) -> Result<M, serde_json::Error> {
        let mut object = Json::of(&self.message).object().clone();
        for ((setting, _), time_ms) in self.times.iter().zip(times_ms) {
            object[setting.field] = time_ms.into();
        }
        serde_json::from_value(object)
    }

    /// The message to send. Moments are read in the cluster's time zone.
    pub(crate) async fn resolve(&self, session: &Session) -> Result<M, CliError> {
        let mut times_ms = Vec::new();
        for (_, text) in &self.times {
            times_ms.extend(session.future_ms(Some(text)).await?);
        }
        self.with_times(times_ms).map_err(|error| CliError::Usage(error.to_string()))
    }

    /// Checks that an edit changes something, and does not both set and clear a setting.
    pub(crate) fn check_edit(&self, has_other_changes: bool, clear: &[String]) -> Result<(), String> {
        let json = Json::of(&self.message);
        let given = json.given().filter(|(setting, value)| !setting.is_argument || **value != "").map(|(it, _)| it);
        let given: Vec<_> = given.chain(self.times.iter().map(|(setting, _)| *setting)).map(|it| it.name).collect();
        if let Some(both) = clear.iter().find(|name| given.contains(&name.as_str())) {
            return Err(format!("--{both} and --clear {both} contradict each other: give only one of them"));
        }
        if !has_other_changes && clear.is_empty() && given.is_empty() {
            let example = autoradio_settings::clearable::<M>().next().map_or("NAME", |setting| setting.name);
            return Err(format!("nothing to change: give a setting, such as --{example} or --clear {example}"));
        }
        Ok(())
    }
}

impl<M: Message, const ALL: bool> Args for Options<M, ALL> {
    fn augment_args(command: Command) -> Command {
        command.args(Self::settings().flat_map(options))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<M: Message, const ALL: bool> FromArgMatches for Options<M, ALL> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let message = serde_json::from_value(given_values(Self::settings(), matches));
        let times = Self::settings().filter(|setting| matches!(setting.kind, Kind::Time));
        let times = times.filter_map(|it| Some((it, matches.get_one::<String>(it.name)?.clone()))).collect();
        Ok(Self { message: message.map_err(|error| Error::raw(ErrorKind::InvalidValue, error))?, times })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// The option `--clear`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clear<M> {
    settings: Vec<&'static Setting>,
    message: PhantomData<M>,
}

impl<M> Clear<M> {
    /// The names of the options.
    pub(crate) fn names(&self) -> Vec<String> {
        self.settings.iter().map(|setting| setting.name.into()).collect()
    }
}

impl<M: Message> Args for Clear<M> {
    fn augment_args(command: Command) -> Command {
        // The manual also shows a field's name, as in `--clear slots`.
        let names = autoradio_settings::clearable::<M>().map(|it| PossibleValue::new(it.name).alias(it.field));
        let option = Arg::new("clear").long("clear").value_name("NAME").help("Reset a setting [comma-separated]");
        command
            .arg(option.action(ArgAction::Append).value_delimiter(',').value_parser(PossibleValuesParser::new(names)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<M: Message> FromArgMatches for Clear<M> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let find = |name: &String| M::TABLE.iter().find(|it| it.name == name || it.field == name);
        let settings = matches.get_many::<String>("clear").into_iter().flatten().filter_map(find).collect();
        Ok(Self { settings, message: PhantomData })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn options(setting: &'static Setting) -> Vec<Arg> {
    let default = setting.default.map(|default| format!(" [default: {default}]")).unwrap_or_default();
    let help = format!("{}{default}", setting.help);
    let option = Arg::new(setting.name).long(setting.name).required(setting.is_required);
    let option = option.conflicts_with_all(setting.excludes).help(&help);
    let parsed =
        |option: Arg, placeholder| option.value_name(placeholder).value_parser(move |text: &str| setting.parse(text));
    let separated =
        |option: Arg| option.help(format!("{help} [comma-separated]")).action(ArgAction::Append).value_delimiter(',');
    vec![match setting.kind {
        Kind::Duration(_) | Kind::LongDuration(_) => parsed(option, "TIME"),
        Kind::Count(_) | Kind::Number(_) => parsed(option, "NUMBER"),
        Kind::Integer(_) => parsed(option, "NUMBER").allow_hyphen_values(true),
        Kind::Time => {
            let option =
                option.help(format!("{help}. Give a time such as \"2026-12-31 22:00\", or a delay such as 2h"));
            option.value_name("TIME").value_parser(check_future)
        }
        Kind::Switch => boolean(option).num_args(0..=1).require_equals(true).default_missing_value("true"),
        Kind::OptionalBool => boolean(option),
        Kind::Flag => option.action(ArgAction::SetTrue),
        // A range of years can be -1979.
        Kind::Text(placeholder) => parsed(option, placeholder).allow_negative_numbers(true),
        Kind::Paragraph => parsed(option, "TEXT"),
        Kind::Choice(choices) => option.value_name("NAME").value_parser(PossibleValuesParser::new(choices)),
        Kind::Choices(choices) => separated(option).value_name("NAME").value_parser(PossibleValuesParser::new(choices)),
        Kind::List(URL, _) => {
            let option = option.help(format!("{help} [comma-separated; a comma inside a URL is kept]"));
            option
                .value_name(URL)
                .action(ArgAction::Append)
                .value_parser(|list: &str| Ok::<_, String>(split_urls(list)))
        }
        Kind::List(placeholder, _) => parsed(separated(option), placeholder),
        // The id of a Telegram chat is a negative number.
        Kind::Items(placeholder, _) => {
            let option = option.help(format!("{help} [can be repeated]")).action(ArgAction::Append);
            parsed(option, placeholder).allow_negative_numbers(true)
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
    option.value_name("true|false").value_parser(BoolishValueParser::new()).hide_possible_values(true)
}

/// A JSON object with a field for each setting that was given, apart from moments.
fn given_values(settings: impl Iterator<Item = &'static Setting>, matches: &ArgMatches) -> Value {
    settings.filter_map(|setting| Some((setting.field, given_value(setting, matches)?))).collect()
}

fn given_value(setting: &Setting, matches: &ArgMatches) -> Option<Value> {
    let name = setting.name;
    Some(match setting.kind {
        Kind::Duration(_)
        | Kind::LongDuration(_)
        | Kind::Count(_)
        | Kind::Number(_)
        | Kind::Integer(_)
        | Kind::Text(_)
        | Kind::Paragraph => matches.get_one::<Value>(name)?.clone(),
        Kind::Switch | Kind::OptionalBool => (*matches.get_one::<bool>(name)?).into(),
        Kind::Flag => matches.get_flag(name).then_some(true)?.into(),
        Kind::Choice(_) => matches.get_one::<String>(name)?.as_str().into(),
        Kind::Choices(_) => matches.get_many::<String>(name)?.cloned().collect(),
        Kind::List(URL, _) => matches.get_many::<Vec<String>>(name)?.flatten().cloned().collect(),
        Kind::List(..) | Kind::Items(..) => matches.get_many::<Value>(name)?.cloned().collect(),
        Kind::Group(members) => {
            given_value(members.first()?, matches).map(|_| given_values(members.iter(), matches))?
        }
        Kind::Section(_) | Kind::Time => return None,
    })
}

/// The parser for the names that `edit-mount --clear` accepts.
pub(crate) fn clearable() -> PossibleValuesParser {
    PossibleValuesParser::new(autoradio_settings::clearable::<MountSettings>().map(|setting| setting.name))
}

/// The name of a setting that is turned on or has a value in `sent`, and is absent from `stored`.
pub(crate) fn first_missing<M: Message>(sent: &M, stored: &M) -> Option<&'static str> {
    let (sent, stored) = (Json::of(sent), Json::of(stored));
    let mut given = sent.given().filter(|(_, value)| **value != false && **value != "").map(|(setting, _)| setting);
    given.find(|setting| setting.value_in(stored.object()).is_none()).map(|setting| setting.name)
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::RelaySettings;

    use super::*;

    fn parse<M: Message>(line: &str) -> Result<M, Error> {
        let command = Options::<M>::augment_args(Command::new("test").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace())?;
        Options::<M>::from_arg_matches(&matches).map(|options| options.message)
    }

    #[test]
    fn edit_must_change_something_without_contradiction() {
        let clear = |name: &str| vec![name.to_owned()];
        let titled: Settings = Options { message: parse("--title T").unwrap(), times: Vec::new() };
        assert!(Settings::default().check_edit(false, &[]).is_err());
        assert!(titled.check_edit(false, &clear("title")).is_err());
        assert!(titled.check_edit(false, &clear("url")).is_ok());
        assert!(Settings::default().check_edit(true, &[]).is_ok());
        let silent: Settings = Options { message: parse("--fallback silence").unwrap(), times: Vec::new() };
        assert!(silent.check_edit(false, &[]).is_ok() && silent.check_edit(false, &clear("fallback")).is_err());
    }

    #[test]
    fn setting_that_a_node_dropped_is_noticed() {
        let (sent, stored): (MountSettings, _) =
            (parse("--title T --hidden=false --private").unwrap(), parse("--title T").unwrap());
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
        let transcode: TranscodeSettings = parse("--source /a --codec vorbis --quality -1 --samplerate 48000").unwrap();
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
