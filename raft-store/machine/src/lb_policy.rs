//! Parses the load balancing policy, such as `listeners_available,listeners_score,weighted`.

use std::{fmt, str::FromStr};

/// Gives each node a score from 0 (excluded) to 100.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter {
    /// Excludes nodes that have reached their listener limit.
    ListenersAvailable,
    /// Scores each node by the fraction of its listener slots that are free.
    ListenersScore,
    /// Excludes nodes that have no bandwidth left.
    BandwidthAvailable,
    /// Scores by the share of bandwidth that is free.
    BandwidthScore,
}

/// How a node is chosen from the scores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    /// At random, with equal probability.
    Random,
    /// Picks a node at random, with a probability proportional to its score.
    Weighted,
    /// The highest score first.
    Best,
    /// Picks two nodes at random, and uses the node with the higher score. This balances better than a random choice,
    /// without sending all listeners to one node.
    Least,
}

/// A load balancing policy: filters, whose scores are multiplied, and a selection rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LbPolicy {
    /// The filters in order.
    pub filters: Vec<Filter>,
    /// The selection rule.
    pub policy: Policy,
}

/// An error in a load balancing policy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LbPolicyError {
    /// The text is empty.
    #[error("the load balancing policy is empty; try `{DEFAULT_LB_POLICY}`")]
    Empty,
    /// A word is neither a filter nor a policy.
    #[error("`{0}` is neither a filter ({FILTER_NAMES}) nor a policy ({POLICY_NAMES})")]
    Unknown(String),
    /// The list does not end in a policy.
    #[error("`{0}` is a filter, but the list must end in a policy ({POLICY_NAMES})")]
    NoPolicy(String),
    /// A policy appears before the end of the list.
    #[error("`{0}` is a policy and must come last; only filters may precede it ({FILTER_NAMES})")]
    PolicyNotLast(String),
}

/// The default load balancing policy.
pub const DEFAULT_LB_POLICY: &str = "listeners_available,bandwidth_available,listeners_score,bandwidth_score,weighted";
const FILTER_NAMES: &str = "listeners_available, listeners_score, bandwidth_available, bandwidth_score";
const POLICY_NAMES: &str = "random, weighted, best, least";

impl Filter {
    const fn name(self) -> &'static str {
        match self {
            Self::ListenersAvailable => "listeners_available",
            Self::ListenersScore => "listeners_score",
            Self::BandwidthAvailable => "bandwidth_available",
            Self::BandwidthScore => "bandwidth_score",
        }
    }
}

impl Policy {
    const fn name(self) -> &'static str {
        match self {
            Self::Random => "random",
            Self::Weighted => "weighted",
            Self::Best => "best",
            Self::Least => "least",
        }
    }
}

fn filter(name: &str) -> Option<Filter> {
    use Filter::{BandwidthAvailable, BandwidthScore, ListenersAvailable, ListenersScore};
    let all = [ListenersAvailable, ListenersScore, BandwidthAvailable, BandwidthScore];
    all.into_iter().find(|filter| filter.name() == name)
}

fn policy(name: &str) -> Option<Policy> {
    [Policy::Random, Policy::Weighted, Policy::Best, Policy::Least].into_iter().find(|policy| policy.name() == name)
}

impl FromStr for LbPolicy {
    type Err = LbPolicyError;

    fn from_str(spec: &str) -> Result<Self, LbPolicyError> {
        let words: Vec<&str> = spec.split(',').map(str::trim).collect();
        let Some((last, before)) = words.split_last().filter(|_| !spec.trim().is_empty()) else {
            return Err(LbPolicyError::Empty);
        };
        let filters = before
            .iter()
            .map(|word| match (filter(word), policy(word)) {
                (Some(filter), _) => Ok(filter),
                (None, Some(_)) => Err(LbPolicyError::PolicyNotLast((*word).to_owned())),
                (None, None) => Err(LbPolicyError::Unknown((*word).to_owned())),
            })
            .collect::<Result<_, _>>()?;
        match (policy(last), filter(last)) {
            (Some(policy), _) => Ok(Self { filters, policy }),
            (None, Some(_)) => Err(LbPolicyError::NoPolicy((*last).to_owned())),
            (None, None) => Err(LbPolicyError::Unknown((*last).to_owned())),
        }
    }
}

impl Default for LbPolicy {
    fn default() -> Self {
        use Filter::{BandwidthAvailable, BandwidthScore, ListenersAvailable, ListenersScore};
        let filters = vec![ListenersAvailable, BandwidthAvailable, ListenersScore, BandwidthScore];
        Self { filters, policy: Policy::Weighted }
    }
}

impl fmt::Display for LbPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.filters.iter().try_for_each(|filter| write!(f, "{},", filter.name()))?;
        f.write_str(self.policy.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policies_are_read_and_written() {
        assert_eq!(DEFAULT_LB_POLICY.parse(), Ok(LbPolicy::default()));
        assert_eq!(LbPolicy::default().to_string(), DEFAULT_LB_POLICY);
        assert_eq!("random".parse(), Ok(LbPolicy { filters: vec![], policy: Policy::Random }));
        let spaced = LbPolicy { filters: vec![Filter::BandwidthScore], policy: Policy::Best };
        assert_eq!(" bandwidth_score , best".parse().as_ref(), Ok(&spaced));
        assert_eq!(spaced.to_string(), "bandwidth_score,best");
    }

    #[test]
    fn errors_name_the_invalid_word() {
        let message = |spec: &str| spec.parse::<LbPolicy>().unwrap_err().to_string();
        insta::assert_snapshot!(["", " ", "listeners_score", "random,best", "fastest", "x,random", "random,"].map(message).join("\n"), @r##"
        the load balancing policy is empty; try `listeners_available,bandwidth_available,listeners_score,bandwidth_score,weighted`
        the load balancing policy is empty; try `listeners_available,bandwidth_available,listeners_score,bandwidth_score,weighted`
        `listeners_score` is a filter, but the list must end in a policy (random, weighted, best, least)
        `random` is a policy and must come last; only filters may precede it (listeners_available, listeners_score, bandwidth_available, bandwidth_score)
        `fastest` is neither a filter (listeners_available, listeners_score, bandwidth_available, bandwidth_score) nor a policy (random, weighted, best, least)
        `x` is neither a filter (listeners_available, listeners_score, bandwidth_available, bandwidth_score) nor a policy (random, weighted, best, least)
        `random` is a policy and must come last; only filters may precede it (listeners_available, listeners_score, bandwidth_available, bandwidth_score)
        "##);
    }
}
