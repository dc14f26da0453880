//! Values below `autoradio/`: what may be written is checked where somebody asks for it; `apply` keeps what it does not know.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Command, HOOKS_KEY, Hook, Level, Mount, Op, PutRequest, Refusal, Setting, TxnRequest,
    schema::{self, Kind},
};

impl Command {
    /// Calls `visit` for each put that the command may carry out, on whichever path; stops at the first refusal.
    ///
    /// # Errors
    /// The visitor's.
    pub fn each_put(&self, visit: &mut impl FnMut(&PutRequest) -> Result<(), Refusal>) -> Result<(), Refusal> {
        fn of_txn(txn: &TxnRequest, visit: &mut impl FnMut(&PutRequest) -> Result<(), Refusal>) -> Result<(), Refusal> {
            txn.success.iter().chain(&txn.failure).try_for_each(|op| match op {
                Op::Put(put) => visit(put),
                Op::Txn(inner) => of_txn(inner, visit),
                Op::Range(_) | Op::Delete(_) => Ok(()),
            })
        }
        match self.asked() {
            Self::Put(put) => visit(put),
            Self::Txn(txn) => of_txn(txn, visit),
            _ => Ok(()),
        }
    }

    /// Refuses settings of mounts that this version would not make anything of. `apply` does not look at them: what it
    /// refuses all versions must refuse.
    ///
    /// # Errors
    /// [`Refusal::Invalid`].
    pub fn check_values(&self) -> Result<(), Refusal> {
        self.each_put(&mut |put| if put.ignore_value { Ok(()) } else { check(&put.key, &put.value) })
    }

    /// Refuses values that not every member of a cluster at this level can read.
    ///
    /// # Errors
    /// [`Refusal::LevelTooLow`].
    pub fn check_values_at(&self, level: Level) -> Result<(), Refusal> {
        self.each_put(&mut |put| {
            let Ok(Kind::Mount(_)) = schema::kind(&put.key) else { return Ok(()) };
            let has_files = Mount::from_json(&put.value).is_ok_and(|mount| mount.files().next().is_some());
            let needed = if has_files { Level::SECOND } else { Level::FIRST };
            if needed > level { Err(Refusal::LevelTooLow { needed, level }) } else { Ok(()) }
        })
    }
}

/// Whether this version makes something of what is written under a key.
pub(crate) fn check(key: &[u8], value: &[u8]) -> Result<(), Refusal> {
    match schema::kind(key)? {
        Kind::Mount(_) => Mount::written(value).map(drop).map_err(|reason| schema::invalid(key, reason)),
        Kind::Setting(_) if key == HOOKS_KEY.as_bytes() => {
            Hook::list_from_json(value).map(drop).map_err(|reason| schema::invalid(key, reason))
        }
        Kind::Setting(_) => {
            let checked = Setting::from_key(key).and_then(|setting| setting.parse_value(value));
            checked.map(drop).map_err(|reason| schema::invalid(key, reason))
        }
        _ => Ok(()),
    }
}

/// An object's members by name: written in the same order whatever version knows which of them.
type Object = BTreeMap<String, Value>;

pub(crate) fn object(value: &impl Serialize) -> Object {
    let value = serde_json::to_value(value).expect("it is plain data");
    Object::deserialize(value).expect("it is an object")
}

fn bytes(object: &Object) -> Bytes {
    serde_json::to_vec(object).expect("it is plain data").into()
}

/// Plain data as the JSON that every version writes.
pub(crate) fn json(value: &impl Serialize) -> Bytes {
    bytes(&object(value))
}

/// What is stored, with what differs between `before` and `after`; the rest stays as it is, also what is not known here.
pub(crate) fn changed(stored: &[u8], before: &impl Serialize, after: &impl Serialize) -> Bytes {
    let (before, after) = (object(before), object(after));
    let Ok(mut written) = serde_json::from_slice::<Object>(stored) else { return bytes(&after) };
    written.extend(after.into_iter().filter(|(name, value)| before.get(name) != Some(value)));
    bytes(&written)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Member, PublicFace};

    #[test]
    fn what_a_later_version_wrote_stays() {
        let before = Member { id: 1, name: "host1".into(), ..Member::default() };
        let mut stored = object(&before);
        stored.insert("colour".into(), "red".into());
        let Some(Value::Object(public)) = stored.get_mut("public") else { panic!("it has a public face") };
        public.insert("altitude_m".into(), 80.into());
        let stored = bytes(&stored);
        let text = |after: &Member| String::from_utf8(changed(&stored, &before, after).to_vec()).unwrap();

        let drained = text(&Member { drained: true, ..before.clone() });
        assert!(drained.contains(r#""colour":"red""#) && drained.contains("altitude_m"), "{drained}");
        assert!(drained.contains(r#""drained":true"#) && drained.contains(r#""name":"host1""#), "{drained}");
        let moved = PublicFace { http_port: 80, ..PublicFace::default() };
        let moved = text(&Member { public: moved, ..before.clone() });
        assert!(!moved.contains("altitude_m") && moved.contains("colour"), "{moved}");
    }

    /// A dependency of somebody's may switch on that objects keep the order in which they were filled.
    #[test]
    fn names_are_written_in_one_order_on_all_levels() {
        let value = serde_json::json!({"b": {"d": 1, "c": 2}, "a": 3});
        assert_eq!(json(&value), r#"{"a":3,"b":{"c":2,"d":1}}"#);
    }
}
