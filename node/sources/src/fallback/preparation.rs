//! Prepares fallbacks and intros before they are needed, and reports those that cannot play.

use std::collections::BTreeMap;

use autoradio_placement::deadline::REVIEW_INTERVAL;
use autoradio_runtime::{aligned, problems::Scope};

use super::{intros, renditions::Renditions, silence_check};
use crate::Context;

/// Never returns.
pub(super) async fn run(ctx: &Context) {
    let (mut renditions, mut silence_problems, mut shown) = (Renditions::default(), BTreeMap::new(), BTreeMap::new());
    loop {
        let mut problems = intros::reload(ctx).await;
        silence_problems = silence_check::problems(ctx, &silence_problems);
        problems.extend(renditions.problems().chain(silence_problems.clone()));
        shown.retain(|problem, _| problems.contains(problem));
        for problem in problems {
            let scope = Scope::Mount(problem.0.clone());
            shown.entry(problem).or_insert_with_key(|(_, message)| ctx.problems.raise(scope, message));
        }
        aligned::sleep(REVIEW_INTERVAL).await;
        renditions.reconcile(ctx).await;
    }
}
