use super::*;

const LIFETIME: Lifetime = Lifetime { not_before_s: 0, not_after_s: 90 * DAY_S };

fn failed() -> DelegationCheck {
    DelegationCheck::Failed("NXDOMAIN".into())
}

fn window(start_s: i64, chosen_s: i64) -> Option<RenewalWindow> {
    Some(RenewalWindow { start_s, end_s: start_s + DAY_S, chosen_s, explanation_url: String::new() })
}

fn fail_validation(state: &mut RenewalState, now_s: i64) {
    state.begin_validation(now_s);
    state.attempt_failed("invalid".into(), None, now_s);
}

/// The times of all orders in 30 days, if every validation fails and the check gives `check(now_s)`.
fn failing_orders(check: impl Fn(i64) -> DelegationCheck) -> Vec<i64> {
    let (mut state, mut orders) = (RenewalState::default(), Vec::new());
    for now_s in (0..30 * DAY_S).step_by(30) {
        state.observe_check(check(now_s), now_s);
        if state.next_attempt_s(None) <= now_s {
            fail_validation(&mut state, now_s);
            orders.push(now_s);
        }
    }
    orders
}

fn most_within(orders: &[i64], period_s: i64) -> usize {
    let count = |start: &i64| orders.iter().filter(|at| (*start..start + period_s).contains(*at)).count();
    orders.iter().map(count).max().unwrap()
}

#[test]
fn failing_validations_back_off_to_once_a_day() {
    let orders = failing_orders(|_| DelegationCheck::Passed);
    assert_eq!(most_within(&orders, HOUR_S), 2);
    assert!(orders[6..].windows(2).all(|pair| pair[1] - pair[0] == DAY_S), "{orders:?}");
}

#[test]
fn failing_check_allows_one_order_a_day() {
    assert_eq!(failing_orders(|_| failed()), (1..30).map(|day| day * DAY_S).collect::<Vec<_>>());
}

#[test]
fn failing_check_does_not_hide_the_cas_error() {
    let mut state = RenewalState::default();
    state.observe_check(failed(), 0);
    assert_eq!(state.problem(None, 0).unwrap(), "NXDOMAIN");
    state.observe_request(7, true, 1);
    state.observe_check(failed(), 1);
    fail_validation(&mut state, 2);
    assert_eq!(state.problem(None, 3).unwrap(), "NXDOMAIN; the last attempt failed: invalid");
}

#[test]
fn unstable_check_stays_within_the_limits() {
    let orders = failing_orders(|now_s| if now_s % 60 == 0 { DelegationCheck::Passed } else { failed() });
    assert!(most_within(&orders, HOUR_S) <= 3, "{orders:?}");
    let later: Vec<i64> = orders.into_iter().filter(|at| *at > 3 * DAY_S).collect();
    assert!(most_within(&later, DAY_S) <= 2, "{later:?}");
}

#[test]
fn check_that_starts_to_pass_ends_the_backoff() {
    for before in [failed(), DelegationCheck::Inconclusive("timed out".into())] {
        let mut state = RenewalState::default();
        (0..9).for_each(|_| fail_validation(&mut state, 0));
        state.observe_check(before, 10);
        assert!(state.next_attempt_s(None) >= DAY_S);
        state.observe_check(DelegationCheck::Passed, 20);
        assert_eq!(state.next_attempt_s(None), 20);
    }
}

#[test]
fn retry_after_outlasts_checks_requests_and_account_changes() {
    let mut state = RenewalState::default();
    state.observe_settings("target", "account");
    state.attempt_failed("rate limited".into(), Some(2 * DAY_S), 0);
    state.observe_check(failed(), 1);
    state.observe_check(DelegationCheck::Passed, 2);
    state.observe_request(7, true, 3);
    state.observe_settings("target", "other account");
    assert_eq!((state.next_attempt_s(None), state.problem(None, 4)), (2 * DAY_S, Some("rate limited".into())));
    state.observe_settings("other CA", "other account");
    assert_eq!((state.next_attempt_s(None), state.request_id), (0, 7));
    state.attempt_failed("rate limited".into(), Some(i64::MAX), 0);
    assert_eq!(state.next_attempt_s(None), RETRY_AFTER_MAX_S);
}

#[test]
fn unreachable_ca_is_retried_soon_and_then_daily() {
    let mut state = RenewalState::default();
    let delays = [(); 10].map(|()| {
        state.attempt_failed("connection refused".into(), None, 0);
        state.next_attempt_s(None)
    });
    assert_eq!((delays[0], delays[9], state.failed_orders), (5, DAY_S, 0));
}

#[test]
fn order_in_progress_is_not_shown_as_a_failure() {
    let mut state = RenewalState::default();
    fail_validation(&mut state, 0);
    state.begin_validation(60);
    assert_eq!((state.failures(), state.problem(None, 60)), (1, None));
    state.attempt_failed("timed out".into(), None, 61);
    assert_eq!((state.failures(), state.problem(None, 61)), (2, Some("timed out".into())));
}

#[test]
fn request_renews_once() {
    let mut state = RenewalState::default();
    state.observe_certificate(Some(("01", LIFETIME)), 0);
    assert!(!state.is_due(Some(LIFETIME), 1));
    state.observe_request(7, true, 1);
    state.observe_check(failed(), 1);
    assert!(state.is_due(Some(LIFETIME), 1) && state.next_attempt_s(Some(LIFETIME)) == 0);
    state.observe_certificate(Some(("02", LIFETIME)), 2);
    state.observe_request(7, true, 3);
    assert!(!state.is_due(Some(LIFETIME), 3));
}

#[test]
fn window_sets_the_renewal_time() {
    let mut state = RenewalState::default();
    assert_eq!(state.renewal_s(LIFETIME), 60 * DAY_S);
    state.observe_window(window(64 * DAY_S, 64 * DAY_S + 5), Some(0), 0);
    assert_eq!((state.renewal_s(LIFETIME), state.next_poll_s), (64 * DAY_S + 5, 10));
    state.observe_window(window(64 * DAY_S, 64 * DAY_S + 9), None, 0);
    state.poll_failed("timed out".into(), None, 0);
    assert_eq!((state.renewal_s(LIFETIME), state.next_poll_s), (64 * DAY_S + 5, HOUR_S));
    state.observe_window(window(200 * DAY_S, 200 * DAY_S), Some(i64::MAX), 0);
    assert_eq!((state.renewal_s(LIFETIME), state.next_poll_s), (81 * DAY_S, DAY_S));
    state.observe_window(window(-DAY_S, -5), None, 0);
    assert!(state.is_due(Some(LIFETIME), 0), "a revoked certificate's window is in the past");
}

#[test]
fn certificates_that_are_always_due_are_ordered_less_and_less_often() {
    let (mut state, mut now_s, mut orders) = (RenewalState::default(), 0, Vec::new());
    for serial in 0..5 {
        state.observe_certificate(Some((&serial.to_string(), LIFETIME)), now_s);
        state.observe_window(window(-DAY_S, -5), None, now_s);
        assert_eq!(state.problem(Some(LIFETIME), now_s).is_some(), serial > 0);
        now_s = now_s.max(state.next_attempt_s(Some(LIFETIME)));
        orders.push(now_s);
    }
    assert_eq!(orders, [0, 60, 60 + HOUR_S, 60 + 3 * HOUR_S, 60 + 7 * HOUR_S]);
}

#[test]
fn stored_state_of_version_1_opens_whole() {
    let stored = include_str!("../fixtures/renewal-state-1.json").trim();
    let state: RenewalState = serde_json::from_str(stored).unwrap();
    assert_eq!((state.failed_orders, state.next_attempt_s(Some(LIFETIME))), (3, 1_795_010_000));
    assert_eq!(serde_json::to_string(&state).unwrap(), stored);
}
