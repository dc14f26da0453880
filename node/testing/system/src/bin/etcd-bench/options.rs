//! Command-line options.

use crate::{MEASURES, Side};

pub(crate) const USAGE: &str = "\
Usage: etcd-bench [OPTIONS]

Compares autoradio's etcd API with real etcd, using three members of each.
autoradio-node must be built. etcd is taken from $ETCD or PATH. Data is stored below ./target.

Options:
  --seconds N       how long each measure takes (default 6)
  --rounds N        how often each is measured; medians are reported (default 3)
  --only MEASURE    only measures whose name contains this:
                    sequential put, put, linearizable get, serializable get, watch,
                    one of 20,000 watches
  --side ours|etcd  measure only one cluster
  -h, --help        this text";

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Options {
    /// The duration of each measurement.
    pub(crate) seconds: u64,
    /// How often each measurement is repeated.
    pub(crate) rounds: usize,
    /// Selects the measurements whose name contains this text.
    pub(crate) only: String,
    /// The clusters to measure.
    pub(crate) sides: Vec<Side>,
}

/// The parsed command line.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Invocation {
    /// Run the benchmark.
    Run(Options),
    /// Print the usage text.
    Help,
}

impl Invocation {
    /// Parses the arguments that follow the program name.
    pub(crate) fn parse(words: impl IntoIterator<Item = String>) -> Result<Self, String> {
        let mut options = Options { seconds: 6, rounds: 3, only: String::new(), sides: vec![Side::Ours, Side::Etcd] };
        let mut words = words.into_iter();
        while let Some(word) = words.next() {
            if matches!(word.as_str(), "-h" | "--help") {
                return Ok(Self::Help);
            }
            if !matches!(word.as_str(), "--seconds" | "--rounds" | "--only" | "--side") {
                return Err(format!("{word} is not known"));
            }
            let value = words.next().ok_or_else(|| format!("{word} needs a value"))?;
            options.set(&word, value)?;
        }
        Ok(Self::Run(options))
    }
}

impl Options {
    fn set(&mut self, word: &str, value: String) -> Result<(), String> {
        let count = || match value.parse() {
            Ok(count) if count > 0 => Ok(count),
            _ => Err(format!("{word} {value}: a number from 1 upwards is required")),
        };
        match word {
            "--seconds" => self.seconds = count()?,
            "--rounds" => self.rounds = usize::try_from(count()?).map_err(|error| format!("{word}: {error}"))?,
            "--side" => {
                let side = [Side::Ours, Side::Etcd].into_iter().find(|side| side.name() == value);
                self.sides = vec![side.ok_or_else(|| format!("--side {value}: ours and etcd are the choices"))?];
            }
            _ if MEASURES.iter().any(|measure| measure.contains(&value)) => self.only = value,
            _ => return Err(format!("--only {value}: no measure has that name; there are {}", MEASURES.join(", "))),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Invocation, String> {
        Invocation::parse(line.split_whitespace().map(str::to_owned))
    }

    #[test]
    fn options_and_help_are_parsed() {
        let (only, sides) = ("watch".to_owned(), vec![Side::Etcd]);
        let wanted = Options { seconds: 2, rounds: 1, only, sides };
        assert_eq!(parse("--seconds 2 --rounds 1 --only watch --side etcd"), Ok(Invocation::Run(wanted)));
        assert_eq!(parse("--seconds 2 --help"), Ok(Invocation::Help));
        for measure in MEASURES {
            assert!(USAGE.contains(measure), "{measure} is missing from the usage text");
        }
    }

    #[test]
    fn invalid_options_are_explained() {
        for (line, reason) in [
            ("--fast", "--fast is not known"),
            ("--rounds", "--rounds needs a value"),
            ("--rounds none", "--rounds none: a number"),
            ("--seconds 0", "--seconds 0: a number from 1"),
            ("--side theirs", "--side theirs: ours and etcd"),
            ("--only lunch", "no measure has that name; there are sequential put"),
        ] {
            let error = parse(line).expect_err(line);
            assert!(error.contains(reason), "{line}: {error}");
        }
    }
}
