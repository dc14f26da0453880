//! Limits password guesses by address and by account, without letting a stranger lock an account.
//!
//! Each limit is a token bucket, stored as the time at which the bucket is full again. An attempt is charged before
//! the password is checked, so that parallel requests count too. It is refunded unless the password was wrong.

use std::{
    collections::HashMap,
    hash::{BuildHasher, Hash, RandomState},
    net::IpAddr,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use autoradio_runtime::connection_limits::NetworkPrefix;

/// A limit of `burst` wrong passwords, and then one per `interval`.
#[derive(Clone, Copy, Hash)]
struct Limit {
    burst: u32,
    interval: Duration,
}

/// For one account from one address (an IPv6 /64).
const ACCOUNT_AT_ADDRESS: Limit = Limit { burst: 5, interval: Duration::from_secs(60) };
/// For all accounts from one address, which a whole studio may share.
const ADDRESS: Limit = Limit { burst: 30, interval: Duration::from_secs(10) };
/// For all accounts from one IPv6 /48, whose owner has 65,536 addresses of size /64.
const SITE: Limit = Limit { burst: 90, interval: Duration::from_secs(5) };
/// For one account from all addresses. Beyond this limit, [`ATTACKED_ACCOUNT_AT_SITE`] applies instead of a lock.
const ACCOUNT: Limit = Limit { burst: 20, interval: Duration::from_secs(5 * 60) };
/// For an account that is being guessed from many addresses. Its owner can still mistype once.
const ATTACKED_ACCOUNT_AT_SITE: Limit = Limit { burst: 2, interval: Duration::from_secs(15 * 60) };
/// The maximum number of buckets, which need about 3 MiB. At the limit, the fuller half is forgotten.
const BUCKETS_MAX: usize = 65_536;

#[derive(Clone, Copy)]
struct Bucket {
    /// A keyed hash of the limit and its subject, so that a long name needs no more memory.
    key: u64,
    limit: Limit,
}

/// The buckets that one attempt was charged to.
struct Attempt(Vec<Bucket>);

/// The recent wrong passwords at this node.
#[derive(Default)]
struct Throttle {
    full_at: HashMap<u64, Instant>,
    hasher: RandomState,
}

/// Too many wrong passwords were tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many wrong passwords; try again in {wait_s} s")]
pub struct Throttled {
    pub wait_s: u64,
}

/// The limit that every check of a person's password on this node passes through.
#[derive(Default)]
pub struct GuessLimiter(Mutex<Throttle>);

impl GuessLimiter {
    /// Runs `check`, which verifies a password of `account`, unless too many wrong ones were tried.
    pub async fn run<T>(
        &self,
        account: &str,
        from: IpAddr,
        logs_address: bool,
        check: impl Future<Output = T>,
        is_wrong: impl FnOnce(&T) -> bool,
    ) -> Result<T, Throttled> {
        // A DJ's name matches in any case.
        let admitted = self.lock().admit(&account.to_lowercase(), from, Instant::now());
        let attempt = admitted.map_err(|wait| Throttled { wait_s: wait.as_secs() + 1 })?;
        let result = check.await;
        if is_wrong(&result) {
            // The name is not logged, because people type their password into that field by mistake.
            tracing::info!(
                from = logs_address.then(|| tracing::field::display(from)),
                "login rejected: wrong name or password"
            );
        } else {
            self.lock().refund(attempt, Instant::now());
        }
        Ok(result)
    }

    fn lock(&self) -> MutexGuard<'_, Throttle> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Throttle {
    /// Charges an attempt, or returns how long the client must wait.
    fn admit(&mut self, account: &str, from: IpAddr, now: Instant) -> Result<Attempt, Duration> {
        let (address, site) = (NetworkPrefix::home(from).to_string(), NetworkPrefix::site(from).to_string());
        let mut by_account = self.bucket(ACCOUNT, account);
        if !self.wait(by_account, now).is_zero() {
            by_account = self.bucket(ATTACKED_ACCOUNT_AT_SITE, (account, &site));
        }
        let buckets = vec![
            self.bucket(ACCOUNT_AT_ADDRESS, (account, &address)),
            self.bucket(ADDRESS, &address),
            self.bucket(SITE, &site),
            by_account,
        ];
        let wait = buckets.iter().map(|bucket| self.wait(*bucket, now)).max().unwrap_or_default();
        if !wait.is_zero() {
            return Err(wait);
        }
        if self.full_at.len() + buckets.len() > BUCKETS_MAX {
            self.forget_fuller_half();
        }
        for bucket in &buckets {
            let full_at = self.full_at.entry(bucket.key).or_insert(now);
            *full_at = now.max(*full_at) + bucket.limit.interval;
        }
        Ok(Attempt(buckets))
    }

    /// Refunds an attempt whose password was correct, or was not checked.
    fn refund(&mut self, attempt: Attempt, now: Instant) {
        for Bucket { key, limit } in attempt.0 {
            let refunded = self.full_at.remove(&key).and_then(|full_at| full_at.checked_sub(limit.interval));
            self.full_at.extend(refunded.filter(|full_at| *full_at > now).map(|full_at| (key, full_at)));
        }
    }

    fn bucket(&self, limit: Limit, subject: impl Hash) -> Bucket {
        Bucket { key: self.hasher.hash_one((limit, subject)), limit }
    }

    /// The time until the bucket has a token.
    fn wait(&self, Bucket { key, limit }: Bucket, now: Instant) -> Duration {
        let until_full = self.full_at.get(&key).map(|full_at| full_at.saturating_duration_since(now));
        until_full.unwrap_or_default().saturating_sub(limit.interval * (limit.burst - 1))
    }

    fn forget_fuller_half(&mut self) {
        let mut times: Vec<Instant> = self.full_at.values().copied().collect();
        let middle = times.len() / 2;
        let median = *times.select_nth_unstable(middle).1;
        self.full_at.retain(|_, full_at| *full_at > median);
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use super::*;

    fn address(number: u32) -> IpAddr {
        Ipv4Addr::from_bits(0x0a00_0000 + number).into()
    }

    /// Guesses until the throttle refuses, and returns the number of guesses.
    fn guesses(throttle: &mut Throttle, now: Instant, attempt: impl Fn(u16) -> (String, IpAddr)) -> usize {
        (0..1_000).map(attempt).take_while(|(account, from)| throttle.admit(account, *from, now).is_ok()).count()
    }

    #[test]
    fn guessing_one_account_blocks_only_that_account_at_that_address() {
        let (mut throttle, now) = (Throttle::default(), Instant::now());
        assert_eq!(guesses(&mut throttle, now, |_| ("anna".into(), address(1))), 5);
        assert_eq!(throttle.admit("anna", address(1), now).err(), Some(Duration::from_secs(60)));
        assert!(throttle.admit("ben", address(1), now).is_ok() && throttle.admit("anna", address(2), now).is_ok());
        assert_eq!(guesses(&mut throttle, now + Duration::from_secs(60), |_| ("anna".into(), address(1))), 1);
    }

    #[test]
    fn changing_the_name_or_the_ipv6_address_does_not_help() {
        let (mut throttle, now) = (Throttle::default(), Instant::now());
        assert_eq!(guesses(&mut throttle, now, |n| (n.to_string(), address(1))), 30);
        let in_one_site = |n: u16| (n.to_string(), Ipv6Addr::new(0x2001, 0xdb8, 1, n, 0, 0, 0, 1).into());
        assert_eq!(guesses(&mut throttle, now, in_one_site), 90);
    }

    #[test]
    fn attacked_account_is_slowed_but_its_owner_can_log_in() {
        let (mut throttle, now) = (Throttle::default(), Instant::now());
        let counts = [1, 2, 3, 4, 5, 6].map(|n| guesses(&mut throttle, now, |_| ("anna".into(), address(n))));
        assert_eq!(counts, [5, 5, 5, 5, 2, 2]);
        for _ in 0..100 {
            let attempt = throttle.admit("anna", address(99), now).unwrap();
            throttle.refund(attempt, now);
        }
    }

    #[test]
    fn flood_of_addresses_is_bounded_and_keeps_the_worst_offender() {
        let (mut throttle, now) = (Throttle::default(), Instant::now());
        guesses(&mut throttle, now, |_| ("anna".into(), address(0)));
        for number in 1..20_000 {
            assert!(throttle.admit(&number.to_string(), address(number), now).is_ok());
            assert!(throttle.full_at.len() <= BUCKETS_MAX);
        }
        assert!(throttle.admit("anna", address(0), now).is_err());
    }
}
