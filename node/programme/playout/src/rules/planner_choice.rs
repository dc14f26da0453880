//! Decides which of a mount's keepers plans and encodes its programme.

use autoradio_machine::NodeId;

/// How well a keeper can encode, best first. The numbers are sent to other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EncoderState {
    Ready = 0,
    /// A recent run was too slow, or did not respond for a while.
    Late = 1,
    /// A recent run has failed.
    Failing = 2,
    /// ffmpeg is missing or fails its test, or the keeper has not started yet.
    #[default]
    Unusable = 3,
}

impl EncoderState {
    /// `number` is the reason why `can_encode` is false.
    pub(crate) fn from_wire(can_encode: bool, number: u32) -> Self {
        match number {
            _ if can_encode => Self::Ready,
            1 => Self::Late,
            2 => Self::Failing,
            _ => Self::Unusable,
        }
    }
}

/// The first of the keepers whose encoder is in the best state. `state` is `None` for a node that has not responded.
pub(crate) fn planner(keepers: &[NodeId], state: impl Fn(NodeId) -> Option<EncoderState>) -> Option<NodeId> {
    keepers.iter().filter_map(|node| Some((*node, state(*node)?))).min_by_key(|(_, state)| *state).map(|(node, _)| node)
}

#[cfg(test)]
mod tests {
    use super::{EncoderState::*, *};

    #[test]
    fn best_encoder_plans_even_if_none_is_ready() {
        let choose = |states: [Option<EncoderState>; 3]| planner(&[2, 0, 1], |node| states[node as usize]);
        assert_eq!(choose([Some(Ready); 3]), Some(2));
        assert_eq!(choose([Some(Ready), Some(Ready), Some(Late)]), Some(0));
        assert_eq!(choose([Some(Failing), Some(Late), Some(Unusable)]), Some(1));
        assert_eq!(choose([Some(Failing), None, None]), Some(0));
    }
}
