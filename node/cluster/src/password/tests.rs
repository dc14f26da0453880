use super::*;

#[tokio::test]
async fn the_hash_is_of_the_password_and_of_no_other() {
    let (password, quick) = make().unwrap();
    assert_eq!(password.len(), LENGTH);
    assert!(password.bytes().all(|byte| ALPHABET.contains(&byte)), "{password}");
    let slow = hash(password.clone()).await.unwrap();
    assert!(is_quick(&quick) && !is_quick(&slow) && check_hash(&slow).is_ok());
    for hash in [&quick, &slow] {
        assert_eq!(check(hash, &password, None).await, Ok(true));
        assert_eq!(check(hash, "another", None).await, Ok(false));
    }
    assert_eq!(check("", "", None).await, Ok(false), "no hash is nobody's");
    assert!(super::hash("x".repeat(513)).await.is_err());
    assert_ne!(make().unwrap().0, password);
}

#[tokio::test]
async fn only_those_that_we_made_get_a_hash_that_is_checked_at_once() {
    let ours = std::iter::repeat_with(|| make().unwrap().0).find(|password| is_ours(password)).unwrap();
    let slow = hash(ours.clone()).await.unwrap();
    let renewed = renewed(&slow, &ours).expect("it looks like ours");
    assert!(is_quick(&renewed) && check(&renewed, &ours, None).await == Ok(true));
    assert_eq!(super::renewed(&renewed, &ours), None, "it has one");
    for chosen in ["hunter2", "thisismypasswurdyeah", "AdamAdamAdam22AdamAd", &"aB2".repeat(7)[..20]] {
        assert_eq!(super::renewed(&slow, chosen), None, "{chosen}");
    }
}

/// Somebody with a mount's rights wrote a hash that kept a core busy for ever, and then nobody's source got in.
#[tokio::test]
async fn a_hash_that_would_take_for_ever_is_not_checked() {
    let endless =
        "$argon2id$v=19$m=65536,t=4294967295,p=1$c2FsdHNhbHRzYWx0$U6N4zi1ZdRFb4wC3QrUB+0ZfncoeTXGKW9dp1Z7lhLg";
    let hash = hash("secret".into()).await.unwrap();
    for _ in 0..4 {
        assert_eq!(check(endless, "secret", None).await, Ok(false));
    }
    assert_eq!(check(&hash, "secret", None).await, Ok(true));
}

/// Forty wrong passwords left 450 MB for good.
#[tokio::test(flavor = "multi_thread", worker_threads = 8)]
async fn wrong_passwords_leave_no_more_than_two_buffers() {
    let resident_kib = || {
        let status = std::fs::read_to_string("/proc/self/status").expect("this is Linux");
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).expect("it is told");
        line.trim().trim_end_matches(" kB").parse::<u64>().expect("it is a number")
    };
    let hash = hash("secret".into()).await.unwrap();
    let before = resident_kib();
    let guesses = (0..40).map(|guess| {
        let hash = hash.clone();
        tokio::spawn(async move { check(&hash, &guess.to_string(), None).await })
    });
    for guess in guesses.collect::<Vec<_>>() {
        assert_eq!(guess.await.unwrap(), Ok(false));
    }
    let more = resident_kib().saturating_sub(before);
    assert!(more < 30 * 1_024, "{more} KiB");
}

#[test]
fn the_alphabet_has_no_twins() {
    let mut seen = ALPHABET.to_vec();
    seen.sort_unstable();
    seen.dedup();
    assert_eq!(seen.len(), ALPHABET.len());
    assert!(!b"0OolI1S5B8".iter().any(|twin| *twin != b'o' && ALPHABET.contains(twin)));
}
