//! Replaces the values of a file that name another file or an environment variable.

use std::path::Path;

use toml::{Table, Value};

use super::mounts_file::Mistake;
use crate::base::session::login::password_from_file;

/// Where a value comes from.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reference<'a> {
    /// `{ file = "PATH" }`: the file's first line.
    File(&'a str),
    /// `{ env = "NAME" }`.
    Variable(&'a str),
}

pub(super) type Lookup<'a> = &'a dyn Fn(Reference<'_>) -> Result<String, String>;

impl<'a> Reference<'a> {
    fn of(value: &'a Value) -> Option<Self> {
        let (key, name) = value.as_table().filter(|table| table.len() == 1)?.iter().next()?;
        match key.as_str() {
            "file" => name.as_str().map(Self::File),
            "env" => name.as_str().map(Self::Variable),
            _ => None,
        }
    }

    /// A relative path starts at `folder`.
    pub(super) fn read(self, folder: &Path) -> Result<String, String> {
        match self {
            Self::File(path) => password_from_file(&folder.join(path)).map_err(|error| error.to_string()),
            Self::Variable(name) => match std::env::var(name) {
                Ok(value) if value.trim().is_empty() => Err(format!("the environment variable {name} is empty")),
                Ok(value) => Ok(value.trim().to_owned()),
                Err(std::env::VarError::NotPresent) => Err(format!("the environment variable {name} is not set")),
                Err(_) => Err(format!("the environment variable {name} is not valid UTF-8")),
            },
        }
    }
}

pub(super) fn resolve(table: &mut Table, lookup: Lookup<'_>) -> Result<(), Mistake> {
    table.iter_mut().try_for_each(|(key, value)| resolve_value(value, lookup).map_err(|mistake| mistake.below(key)))
}

fn resolve_value(value: &mut Value, lookup: Lookup<'_>) -> Result<(), Mistake> {
    if let Some(reference) = Reference::of(value) {
        *value = lookup(reference).map_err(|reason| Mistake::new("", reason))?.into();
    }
    match value {
        Value::Table(table) => resolve(table, lookup),
        Value::Array(items) => items
            .iter_mut()
            .enumerate()
            .try_for_each(|(at, item)| resolve_value(item, lookup).map_err(|mistake| mistake.below(&at.to_string()))),
        _ => Ok(()),
    }
}
