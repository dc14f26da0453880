//! The forms of hashes, as PHC strings (<https://github.com/P-H-C/phc-string-format>), and what checking one may cost.
//!
//! Passwords that people choose are hashed with argon2id, which makes each guess dear. Those that we make have 114 random
//! bits: nobody guesses one, however cheap it is. They are hashed with PBKDF2-HMAC-SHA256 in one round, which is one HMAC
//! of the salt with the password as its key, so that a node can let a thousand encoders in within a second.

use std::num::NonZeroU32;

use argon2::{
    Algorithm, Argon2, Block, Params, Version,
    password_hash::phc::{Output, PasswordHash, Salt},
};
use bcrypt::HashParts;
use ring::pbkdf2;
use subtle::ConstantTimeEq;

/// Memory, passes and lanes of argon2id (OWASP's choice): 19 MiB, 2, 1.
const COST: (u32, u32, u32) = (19 * 1_024, 2, 1);
/// The most memory that a hash may take, and the most work (memory and passes together), in KiB: RFC 9106's choice for where
/// memory is short. That is a tenth of a second. Whoever may write a mount writes its hash, too.
const MEMORY_KIB_MAX: u32 = 64 * 1_024;
const WORK_KIB_MAX: u64 = 3 * 64 * 1_024;

/// The most that a hash of bcrypt may cost: a tenth of a second. etcd's have 10, unless it was told otherwise.
const BCRYPT_COST_MAX: u32 = 11;

/// PBKDF2's name in PHC strings.
const PBKDF2: &str = "pbkdf2-sha256";
/// Its rounds: ours, and the most that are done without waiting for a turn. That is a tenth of a millisecond.
const ROUNDS: NonZeroU32 = NonZeroU32::MIN;
const ROUNDS_MAX: u32 = 500;
/// Bytes of its output.
const KEY_BYTES: usize = 32;

/// Salt's length, in bytes (RFC 9106 recommends 16).
const SALT_BYTES: usize = 16;
/// A PHC string with the longest salt and output is shorter.
const TEXT_BYTES_MAX: usize = 512;

/// A hash that may be checked.
#[derive(Clone, Debug)]
pub(super) enum Form {
    /// Of a password that we made: checked at once.
    Quick { rounds: NonZeroU32, salt: Salt, key: Output },
    /// Of one that somebody chose: takes a while and much memory.
    Slow { argon2: Argon2<'static>, salt: Salt, key: Output },
    /// From a real etcd's snapshot: takes a while.
    Etcds { hash: String },
}

impl Form {
    /// Reads a PHC string.
    ///
    /// # Errors
    /// What is wrong with it, and what would be right.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if let Ok(parts) = text.parse::<HashParts>() {
            return if parts.get_cost() <= BCRYPT_COST_MAX {
                Ok(Self::Etcds { hash: text.to_owned() })
            } else {
                Err(format!("costs too much to check: bcrypt's cost may be up to {BCRYPT_COST_MAX}"))
            };
        }
        let unlike = || "is no hash of a password: radioctl makes them ($argon2id$… or $pbkdf2-sha256$…)".to_owned();
        let phc = Some(text).filter(|text| text.len() <= TEXT_BYTES_MAX).and_then(|text| PasswordHash::new(text).ok());
        let phc = phc.ok_or_else(unlike)?;
        let (salt, key) = (phc.salt.ok_or_else(unlike)?, phc.hash.ok_or_else(unlike)?);
        match phc.algorithm.as_str() {
            PBKDF2 => {
                let rounds =
                    phc.params.get_decimal("i").filter(|rounds| *rounds <= ROUNDS_MAX).and_then(NonZeroU32::new);
                let rounds = rounds.ok_or_else(|| {
                    format!(
                        "may have 1 to {ROUNDS_MAX} rounds (i=): for passwords that people choose there is argon2id"
                    )
                })?;
                Ok(Self::Quick { rounds, salt, key })
            }
            "argon2id" => {
                let params = Params::try_from(&phc).map_err(|_| unlike())?;
                let work = u64::from(params.m_cost()) * u64::from(params.t_cost());
                if params.m_cost() > MEMORY_KIB_MAX || work > WORK_KIB_MAX {
                    return Err(format!(
                        "costs too much to check: at most m={MEMORY_KIB_MAX} with t={}; m={},t={},p={} is usual",
                        WORK_KIB_MAX / u64::from(MEMORY_KIB_MAX),
                        COST.0,
                        COST.1,
                        COST.2
                    ));
                }
                let version = phc.version.map_or(Ok(Version::V0x13), Version::try_from).map_err(|_| unlike())?;
                Ok(Self::Slow { argon2: Argon2::new(Algorithm::Argon2id, version, params), salt, key })
            }
            _ => Err(unlike()),
        }
    }

    /// Whether it is the hash of this password. `memory` is what argon2 works in: it is made as large as it has to be.
    pub(super) fn is_of(&self, password: &[u8], memory: &mut Vec<Block>) -> bool {
        match self {
            Self::Quick { rounds, salt, key } => {
                pbkdf2::verify(pbkdf2::PBKDF2_HMAC_SHA256, *rounds, salt, password, key.as_bytes()).is_ok()
            }
            Self::Slow { argon2, salt, key } => {
                let mut found = [0; Output::MAX_LENGTH];
                let found = &mut found[..key.len()];
                work(argon2, password, salt, found, memory).is_ok() && bool::from(found.ct_eq(key.as_bytes()))
            }
            Self::Etcds { hash } => bcrypt::verify(password, hash).unwrap_or(false),
        }
    }
}

/// Fills `out`. Blocks beyond those of our own hashes are given back.
fn work(
    argon2: &Argon2<'_>,
    password: &[u8],
    salt: &[u8],
    out: &mut [u8],
    memory: &mut Vec<Block>,
) -> argon2::Result<()> {
    let (needed, usual) = (argon2.params().block_count(), usize::try_from(COST.0).unwrap_or(usize::MAX));
    if needed > usual {
        return argon2.hash_password_into_with_memory(password, salt, out, vec![Block::default(); needed]);
    }
    memory.resize(usual, Block::default());
    argon2.hash_password_into_with_memory(password, salt, out, memory)
}

fn salt() -> Result<Salt, String> {
    let mut salt = [0; SALT_BYTES];
    getrandom::fill(&mut salt).map_err(|error| error.to_string())?;
    Salt::new(&salt).map_err(|error| error.to_string())
}

/// The hash of a password that we made.
pub(super) fn quick(password: &str) -> Result<String, String> {
    let (salt, mut key) = (salt()?, [0; KEY_BYTES]);
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ROUNDS, &salt, password.as_bytes(), &mut key);
    let key = Output::new(&key).map_err(|error| error.to_string())?;
    Ok(format!("${PBKDF2}$i={ROUNDS},l={KEY_BYTES}${}${key}", salt.to_salt_string()))
}

/// The hash of a password that somebody chose.
pub(super) fn slow(password: &str, memory: &mut Vec<Block>) -> Result<String, String> {
    let text = |error: argon2::Error| error.to_string();
    let params = Params::new(COST.0, COST.1, COST.2, None).map_err(text)?;
    let (salt, mut key) = (salt()?, [0; Params::DEFAULT_OUTPUT_LEN]);
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    work(&argon2, password.as_bytes(), &salt, &mut key, memory).map_err(text)?;
    let key = Output::new(&key).map_err(|error| error.to_string())?;
    let (m, t, p) = COST;
    Ok(format!("$argon2id$v=19$m={m},t={t},p={p}${}${key}", salt.to_salt_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_of(hash: &str, password: &str) -> bool {
        Form::parse(hash).expect("it may be checked").is_of(password.as_bytes(), &mut Vec::new())
    }

    #[test]
    fn both_forms_are_of_their_password_and_of_no_other() {
        let mut memory = Vec::new();
        let (quick, slow) = (quick("secret").unwrap(), slow("secret", &mut memory).unwrap());
        assert!(quick.starts_with("$pbkdf2-sha256$i=1,l=32$") && slow.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"));
        for hash in [quick, slow] {
            let form = Form::parse(&hash).unwrap();
            // The memory is as the one before left it.
            assert!(form.is_of(b"secret", &mut memory) && !form.is_of(b"Secret", &mut memory), "{hash}");
            assert!(form.is_of(b"secret", &mut memory));
        }
        assert_eq!(memory.len(), 19_456);
    }

    /// Made with Python's hashlib, with the argon2 of Debian, and by etcd.
    #[test]
    fn hashes_of_other_programs_are_read() {
        for hash in [PYTHONS, DEBIANS[0], DEBIANS[1], ETCDS] {
            assert!(is_of(hash, "secret") && !is_of(hash, "secre"), "{hash}");
        }
    }

    #[test]
    fn a_hash_that_costs_too_much_is_refused_before_it_is_checked() {
        let (salt, key) = ("A".repeat(22), "A".repeat(43));
        let argon2 = |cost: &str| format!("$argon2id$v=19${cost}${salt}${key}");
        for good in ["m=19456,t=2,p=1", "m=65536,t=3,p=4", "m=4096,t=3,p=1", "m=47104,t=1,p=1"] {
            assert!(Form::parse(&argon2(good)).is_ok(), "{good}");
        }
        for bad in ["m=65537,t=1,p=1", "m=65536,t=4,p=1", "m=8,t=4294967295,p=1", "m=4294967295,t=1,p=1"] {
            assert!(Form::parse(&argon2(bad)).unwrap_err().contains("costs too much"), "{bad}");
        }
        assert!(Form::parse(&ETCDS.replace("$10$", "$12$")).unwrap_err().contains("costs too much"));
        let rounds = |i: &str| format!("$pbkdf2-sha256$i={i},l=32${salt}${key}");
        assert!(Form::parse(&rounds("500")).is_ok());
        for bad in ["0", "501", "4294967295", "99999999999"] {
            assert!(Form::parse(&rounds(bad)).is_err(), "{bad}");
        }
    }

    #[test]
    fn what_is_no_hash_is_refused() {
        let (long, other) = (DEBIANS[0].repeat(9), DEBIANS[0].replace("argon2id", "argon2d"));
        for bad in
            ["", "secret", "$argon2id$x", "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHRzYWx0", "$2b$12$abc", &other, &long]
        {
            assert!(Form::parse(bad).is_err(), "{bad}");
        }
    }

    const PYTHONS: &str = "$pbkdf2-sha256$i=1,l=32$AAECAwQFBgcICQoLDA0ODw$dymYOiMt7BVBQyyWWh7lOXtoXNgPCmDY6yd/AntUUx4";
    const ETCDS: &str = "$2a$10$S4qcH5d5hCzO1VhfqclxqOGzfV9HTe1KPQ5qqTUkA.o6K5e5AjzoK";
    const DEBIANS: [&str; 2] = [
        "$argon2id$v=19$m=4096,t=3,p=2$c2FsdHNhbHRzYWx0$U6N4zi1ZdRFb4wC3QrUB+0ZfncoeTXGKW9dp1Z7lhLg",
        "$argon2id$v=16$m=4096,t=3,p=2$c2FsdHNhbHRzYWx0$GGCf1z85jK25LIkgqeMXxw",
    ];
}
