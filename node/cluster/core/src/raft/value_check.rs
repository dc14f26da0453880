//! Validates writes below `autoradio/` before they are proposed, because `apply` accepts any value.
//! It also limits the cost of password hashes, which are verified at every source login.

use autoradio_machine::{Command, MOUNTS_PREFIX, Machine, PutRequest, Refusal};
use serde::Deserialize;

use crate::password;

#[derive(Deserialize)]
struct MountPassword {
    password_hash: String,
}

/// Rejects a command that would store an invalid value, or a password hash that nodes would refuse to verify.
pub(super) fn check(machine: &Machine, command: &Command) -> Result<(), Refusal> {
    machine.check_values(command)?;
    command.each_put(&mut check_put)
}

fn check_put(put: &PutRequest) -> Result<(), Refusal> {
    if !put.key.starts_with(MOUNTS_PREFIX.as_bytes()) {
        return Ok(());
    }
    // Accept a value that does not parse here, because a put with `ignore_value` carries no value.
    let Ok(MountPassword { password_hash }) = serde_json::from_slice(&put.value) else { return Ok(()) };
    password::check_hash(&password_hash).map_err(|reason| Refusal::Invalid {
        key: String::from_utf8_lossy(&put.key).into_owned(),
        reason: format!("password_hash {reason}"),
    })
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Op, TxnRequest};

    use super::*;

    #[test]
    fn hashes_are_checked_in_puts_and_nested_transactions() {
        let put = |key: &str, cost: &str| {
            let hash = format!("$argon2id$v=19${cost}$c2FsdHNhbHRzYWx0$U6N4zi1ZdRFb4wC3QrUB+0ZfncoeTXGKW9dp1Z7lhLg");
            let value = format!(r#"{{"username":"source","password_hash":"{hash}"}}"#).into();
            PutRequest { key: key.to_owned().into(), value, ..PutRequest::default() }
        };
        let check = |command: &Command| check(&Machine::default(), command);
        let (mount, endless) = ("autoradio/mounts/a", "m=65536,t=4294967295,p=1");
        assert_eq!(check(&Command::Put(put(mount, "m=19456,t=2,p=1"))), Ok(()));
        assert_eq!(check(&Command::Put(put("elsewhere", endless))), Ok(()));
        let refused = check(&Command::Put(put(mount, endless))).unwrap_err();
        assert!(refused.to_string().contains("costs too much"), "{refused}");
        let inner = TxnRequest { failure: vec![Op::Put(put(mount, endless))], ..TxnRequest::default() };
        let outer = TxnRequest { success: vec![Op::Txn(inner)], ..TxnRequest::default() };
        assert_eq!(check(&Command::Txn(outer)), Err(refused));
    }
}
