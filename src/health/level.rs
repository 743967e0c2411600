//! The problem of a feature level that is too low to sell, and its effect on the cluster's health.
//!
//! A node reports the problem itself, because an earlier release still sells at such a level. The
//! node stays ready, so that reads and `upgrade finalize` reach it through a load balancer.

use stampede_base::exit::{Code, Failure};
use stampede_domain::FeatureLevel;
use stampede_proto::admin::{GetStatusResponse, Problem};

const CAUSE: &str = "not_finalized";

/// Returns the problem of a node that has caught up with its cluster, and is at `level`.
#[must_use]
pub fn problem(level: FeatureLevel) -> Option<Problem> {
    (!level.sells()).then(|| Problem {
        cause: CAUSE.to_owned(),
        peer_id: 0,
        description: format!(
            "the cluster sells nothing, because its feature level is {level}, and this program \
             needs {}",
            FeatureLevel::SELLING
        ),
        next_step: "once every member runs this release, run `stampede upgrade finalize`"
            .to_owned(),
    })
}

/// Returns the node's report that its cluster's level is too low for it to sell, if it made one.
#[must_use]
pub fn reported_by(status: &GetStatusResponse) -> Option<&Problem> {
    status.problems.iter().find(|problem| problem.cause == CAUSE)
}

/// Reports a cluster that does not sell as unhealthy. An outage takes precedence, because it
/// prevents finalizing too.
pub(super) fn add_to(
    health: Result<(), Failure>,
    answers: &[GetStatusResponse],
) -> Result<(), Failure> {
    // Levels never fall, so a node that reports a lower one than another node only lags.
    if answers.iter().any(|status| FeatureLevel(status.level).sells()) {
        return health;
    }
    let Some(problem) = answers.iter().find_map(reported_by) else { return health };

    let message = match health {
        Ok(()) => problem.description.clone(),
        Err(failure) if failure.code == Code::Degraded => {
            format!("{}; also, {}", problem.description, failure.message)
        }
        Err(failure) => return Err(failure),
    };
    Err(Failure::new(Code::Unhealthy, message, &problem.next_step))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(level: u32) -> GetStatusResponse {
        let problems = Vec::from_iter(problem(FeatureLevel(level)));
        GetStatusResponse { level, problems, ..GetStatusResponse::default() }
    }

    #[test]
    fn cluster_that_does_not_sell_is_unhealthy_and_the_advice_is_to_finalize() {
        let failure = add_to(Ok(()), &[at(4), at(4)]).unwrap_err();
        assert_eq!(failure.code, Code::Unhealthy);
        assert!(failure.message.contains("sells nothing, because its feature level is 4"));
        assert!(failure.next.ends_with("run `stampede upgrade finalize`"));

        let with = |code| add_to(Err(Failure::new(code, "other", "")), &[at(0)]).unwrap_err();
        let degraded = with(Code::Degraded);
        assert!(degraded.code == Code::Unhealthy && degraded.message.ends_with("; also, other"));
        assert_eq!(with(Code::Unhealthy).message, "other");
    }

    #[test]
    fn lagging_node_or_earlier_release_does_not_make_a_cluster_unhealthy() {
        let earlier_release = GetStatusResponse { problems: Vec::new(), ..at(4) };
        for answers in [vec![at(5)], vec![at(0), at(5)], vec![earlier_release]] {
            assert!(add_to(Ok(()), &answers).is_ok(), "{answers:?}");
        }
    }
}
