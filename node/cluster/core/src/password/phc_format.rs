//! Password hashes as PHC strings (<https://github.com/P-H-C/phc-string-format>), and limits on the cost of verifying
//! them.
//!
//! User-chosen passwords are hashed with argon2id, which makes each guess expensive.
//! Generated passwords have 114 random bits and cannot be guessed however cheap the hash is. They use one round of
//! PBKDF2-HMAC-SHA256, which is a single HMAC of the salt keyed with the password. A node can therefore authenticate a
//! thousand encoders within a second.

use std::num::NonZeroU32;

use argon2::{
    Algorithm, Argon2, Block, Params, Version,
    password_hash::phc::{Output, PasswordHash, Salt},
};
use autoradio_text::{InvalidValue, invalid};
use bcrypt::HashParts;
use ring::pbkdf2;
use subtle::ConstantTimeEq;

/// The argon2id cost parameters that OWASP recommends: 19 MiB of memory, 2 passes and 1 lane.
const COST: (u32, u32, u32) = (19 * 1_024, 2, 1);
/// The limits on a hash's memory and on its work (memory multiplied by passes), in KiB. They match PHP's defaults,
/// with which AzuraCast hashes its passwords, and a hash at these limits takes about 0.15 s. The limits are needed
/// because any user who may edit a mount can also set its password hash.
const MEMORY_KIB_MAX: u32 = 64 * 1_024;
const WORK_KIB_MAX: u64 = 4 * 64 * 1_024;

/// The highest accepted bcrypt cost. Verifying such a hash takes about 0.1 s. etcd's default cost is 10.
const BCRYPT_COST_MAX: u32 = 11;

/// PBKDF2's name in PHC strings.
const PBKDF2: &str = "pbkdf2-sha256";
/// The number of PBKDF2 rounds for generated passwords. PBKDF2 hashes are verified without queueing, so the rounds of
/// any hash are capped at `ROUNDS_MAX`, which takes about 0.1 ms.
const ROUNDS: NonZeroU32 = NonZeroU32::MIN;
const ROUNDS_MAX: u32 = 500;
/// Length of the PBKDF2 output.
const KEY_BYTES: usize = 32;

/// Length of a salt, as RFC 9106 recommends.
const SALT_BYTES: usize = 16;
/// Maximum length of a hash string. It fits a PHC string with the longest salt and output.
const TEXT_BYTES_MAX: usize = 512;

/// A parsed hash whose cost is within the limits.
#[derive(Clone, Debug)]
pub(super) enum ParsedHash {
    /// PBKDF2, for generated passwords. Verified without queueing.
    Quick { rounds: NonZeroU32, salt: Salt, key: Output },
    /// argon2id, for user-chosen passwords. Slow and memory-hard.
    Slow { argon2: Argon2<'static>, salt: Salt, key: Output },
    /// bcrypt, imported from an etcd snapshot. Slow.
    Bcrypt { hash: String },
}

impl ParsedHash {
    /// Parses a PHC string or a bcrypt hash.
    pub(super) fn parse(text: &str) -> Result<Self, InvalidValue> {
        if let Ok(parts) = text.parse::<HashParts>() {
            return if parts.get_cost() <= BCRYPT_COST_MAX {
                Ok(Self::Bcrypt { hash: text.to_owned() })
            } else {
                Err(invalid!("costs too much to check: the highest accepted bcrypt cost is {BCRYPT_COST_MAX}"))
            };
        }
        let invalid = || invalid!("is not a password hash, such as $argon2id$…; give the password itself instead");
        let phc = Some(text).filter(|text| text.len() <= TEXT_BYTES_MAX).and_then(|text| PasswordHash::new(text).ok());
        let phc = phc.ok_or_else(invalid)?;
        let (salt, key) = (phc.salt.ok_or_else(invalid)?, phc.hash.ok_or_else(invalid)?);
        match phc.algorithm.as_str() {
            PBKDF2 => {
                let rounds =
                    phc.params.get_decimal("i").filter(|rounds| *rounds <= ROUNDS_MAX).and_then(NonZeroU32::new);
                let rounds = rounds.ok_or_else(|| {
                    format!("must have 1 to {ROUNDS_MAX} rounds (i=): use argon2id for user-chosen passwords")
                })?;
                Ok(Self::Quick { rounds, salt, key })
            }
            "argon2id" => {
                let params = Params::try_from(&phc).map_err(|_| invalid())?;
                let work = u64::from(params.m_cost()) * u64::from(params.t_cost());
                if params.m_cost() > MEMORY_KIB_MAX || work > WORK_KIB_MAX {
                    return Err(invalid!(
                        "costs too much to check: the limit is m={MEMORY_KIB_MAX} with t={}, and the default is m={},t={},p={}",
                        WORK_KIB_MAX / u64::from(MEMORY_KIB_MAX),
                        COST.0,
                        COST.1,
                        COST.2
                    ));
                }
                let version = phc.version.map_or(Ok(Version::V0x13), Version::try_from).map_err(|_| invalid())?;
                Ok(Self::Slow { argon2: Argon2::new(Algorithm::Argon2id, version, params), salt, key })
            }
            _ => Err(invalid()),
        }
    }

    /// Whether `password` matches this hash. `memory` is argon2's working buffer and grows as needed.
    pub(super) fn verify(&self, password: &[u8], memory: &mut Vec<Block>) -> bool {
        match self {
            Self::Quick { rounds, salt, key } => {
                pbkdf2::verify(pbkdf2::PBKDF2_HMAC_SHA256, *rounds, salt, password, key.as_bytes()).is_ok()
            }
            Self::Slow { argon2, salt, key } => {
                let mut found = [0; Output::MAX_LENGTH];
                let found = &mut found[..key.len()];
                run_argon2(argon2, password, salt, found, memory).is_ok() && bool::from(found.ct_eq(key.as_bytes()))
            }
            Self::Bcrypt { hash } => bcrypt::verify(password, hash).unwrap_or(false),
        }
    }
}

/// Runs argon2 into `out`. A hash that needs more memory than [`COST`] gets a temporary buffer, so that `memory` stays
/// small.
fn run_argon2(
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

/// Hashes a generated password.
pub(super) fn quick(password: &str) -> Result<String, String> {
    let (salt, mut key) = (salt()?, [0; KEY_BYTES]);
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ROUNDS, &salt, password.as_bytes(), &mut key);
    let key = Output::new(&key).map_err(|error| error.to_string())?;
    Ok(format!("${PBKDF2}$i={ROUNDS},l={KEY_BYTES}${}${key}", salt.to_salt_string()))
}

/// Hashes a user-chosen password.
pub(super) fn slow(password: &str, memory: &mut Vec<Block>) -> Result<String, String> {
    let text = |error: argon2::Error| error.to_string();
    let params = Params::new(COST.0, COST.1, COST.2, None).map_err(text)?;
    let (salt, mut key) = (salt()?, [0; Params::DEFAULT_OUTPUT_LEN]);
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    run_argon2(&argon2, password.as_bytes(), &salt, &mut key, memory).map_err(text)?;
    let key = Output::new(&key).map_err(|error| error.to_string())?;
    let (m, t, p) = COST;
    Ok(format!("$argon2id$v=19$m={m},t={t},p={p}${}${key}", salt.to_salt_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verify(hash: &str, password: &str) -> bool {
        ParsedHash::parse(hash).expect("the hash is valid").verify(password.as_bytes(), &mut Vec::new())
    }

    #[test]
    fn both_hashes_match_only_their_password() {
        let mut memory = Vec::new();
        let (quick, slow) = (quick("secret").unwrap(), slow("secret", &mut memory).unwrap());
        assert!(quick.starts_with("$pbkdf2-sha256$i=1,l=32$") && slow.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"));
        for hash in [quick, slow] {
            let parsed = ParsedHash::parse(&hash).unwrap();
            // Verification must work with a reused buffer that still holds the data of the previous check.
            assert!(parsed.verify(b"secret", &mut memory) && !parsed.verify(b"Secret", &mut memory), "{hash}");
            assert!(parsed.verify(b"secret", &mut memory));
        }
        assert_eq!(memory.len(), 19_456);
    }

    /// The hashes come from Python's hashlib, Debian's argon2 and etcd.
    #[test]
    fn hashes_of_other_programs_are_read() {
        for hash in [PYTHON_HASH, DEBIAN_HASHES[0], DEBIAN_HASHES[1], ETCD_HASH] {
            assert!(verify(hash, "secret") && !verify(hash, "secre"), "{hash}");
        }
    }

    #[test]
    fn a_hash_that_costs_too_much_is_refused_before_it_is_checked() {
        let (salt, key) = ("A".repeat(22), "A".repeat(43));
        let argon2 = |cost: &str| format!("$argon2id$v=19${cost}${salt}${key}");
        for good in ["m=19456,t=2,p=1", "m=65536,t=3,p=4", "m=65536,t=4,p=1", "m=4096,t=3,p=1", "m=47104,t=1,p=1"] {
            assert!(ParsedHash::parse(&argon2(good)).is_ok(), "{good}");
        }
        for bad in ["m=65537,t=1,p=1", "m=65536,t=5,p=1", "m=8,t=4294967295,p=1", "m=4294967295,t=1,p=1"] {
            assert!(ParsedHash::parse(&argon2(bad)).unwrap_err().to_string().contains("costs too much"), "{bad}");
        }
        assert!(
            ParsedHash::parse(&ETCD_HASH.replace("$10$", "$12$")).unwrap_err().to_string().contains("costs too much")
        );
        let rounds = |i: &str| format!("$pbkdf2-sha256$i={i},l=32${salt}${key}");
        assert!(ParsedHash::parse(&rounds("500")).is_ok());
        for bad in ["0", "501", "4294967295", "99999999999"] {
            assert!(ParsedHash::parse(&rounds(bad)).is_err(), "{bad}");
        }
    }

    #[test]
    fn malformed_hash_is_rejected() {
        let (long, other) = (DEBIAN_HASHES[0].repeat(9), DEBIAN_HASHES[0].replace("argon2id", "argon2d"));
        for bad in
            ["", "secret", "$argon2id$x", "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHRzYWx0", "$2b$12$abc", &other, &long]
        {
            assert!(ParsedHash::parse(bad).is_err(), "{bad}");
        }
    }

    const PYTHON_HASH: &str =
        "$pbkdf2-sha256$i=1,l=32$AAECAwQFBgcICQoLDA0ODw$dymYOiMt7BVBQyyWWh7lOXtoXNgPCmDY6yd/AntUUx4";
    const ETCD_HASH: &str = "$2a$10$S4qcH5d5hCzO1VhfqclxqOGzfV9HTe1KPQ5qqTUkA.o6K5e5AjzoK";
    const DEBIAN_HASHES: [&str; 2] = [
        "$argon2id$v=19$m=4096,t=3,p=2$c2FsdHNhbHRzYWx0$U6N4zi1ZdRFb4wC3QrUB+0ZfncoeTXGKW9dp1Z7lhLg",
        "$argon2id$v=16$m=4096,t=3,p=2$c2FsdHNhbHRzYWx0$GGCf1z85jK25LIkgqeMXxw",
    ];
}
