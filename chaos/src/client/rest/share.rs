//! The choice between gRPC and REST for each attempt of a unary call.

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_history::{DocumentCall, Query, Request};
use stampede_chaos_scenario::Share;
use stampede_chaos_scenario::arrivals::draw;

use crate::{Call, Transport};

/// `traffic.shares.through_rest`, and the run's seed.
#[derive(Debug, Clone, Copy, Default)]
pub struct RestShare {
    pub share: Share,
    pub seed: u64,
}

impl RestShare {
    /// The transport of the `attempt`-th attempt of a call, from 0.
    ///
    /// Each attempt has its own random generator. A retry can therefore switch protocols, and the
    /// seed's other choices are the same with and without REST.
    pub fn transport(self, call: &Call, attempt: u32) -> Transport {
        let Transport::Unary { deadline_on_wire } = call.way else { return call.way };
        let Some((kind, subject)) = identity(call).filter(|_| self.share > Share::default()) else {
            return call.way;
        };
        let step = u64::from(call.node) << 16 | u64::from(kind) << 8 | call.purpose as u64;
        let words = [self.seed, subject, step, attempt.into()].map(u64::to_le_bytes);
        let mut rng = ChaCha8Rng::from_seed(
            words.as_flattened().try_into().expect("four words have 32 bytes"),
        );
        if draw(&mut rng, self.share) { Transport::Rest { deadline_on_wire } } else { call.way }
    }
}

/// Returns a number for the kind of call and a number for the caller, which seed the choice of
/// transport. Neither depends on timing. Returns `None` for a call that is sent only over gRPC.
fn identity(call: &Call) -> Option<(u8, u64)> {
    let kind = match &call.request {
        // The provider's session ids depend on timing. Use the end of the order id instead, which
        // comes from the seed.
        Request::RecordPayment { order, .. } => {
            return Some((0, u64::from_le_bytes(*order.last_chunk()?)));
        }
        // A surge would fill the small pool of REST connections, and wait in the tool.
        Request::PlaceOrder { .. } if call.is_surge_order() => return None,
        Request::PlaceOrder { .. } => 1,
        Request::CancelOrder { .. } => 2,
        Request::VoidOrder { .. } => 3,
        Request::StampDocument { .. } => 4,
        Request::GetOrder { .. } => 5,
        Request::GetPayment { .. } => 6,
        Request::VerifySerial { .. } => 7,
        Request::Document(call) if !matches!(**call, DocumentCall::RecordSeal { .. }) => 8,
        Request::Query(query)
            if matches!(**query, Query::GetBalance { .. } | Query::GetStock { .. }) =>
        {
            9
        }
        _ => return None,
    };
    Some((kind, call.session.into()))
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::Purpose;

    use super::*;

    const UNARY: Transport = Transport::Unary { deadline_on_wire: true };
    const REST: Transport = Transport::Rest { deadline_on_wire: true };

    fn cancel(session: u32, way: Transport) -> Call {
        let request = Request::CancelOrder { order: [1; 16] };
        Call { session, intended_ns: 0, node: 1, purpose: Purpose::Traffic, request, way }
    }

    /// Whether each of 10,000 sessions makes this attempt through REST.
    fn choices(percent: u32, seed: u64, attempt: u32) -> Vec<bool> {
        let rest = RestShare { share: Share::from_percent(percent), seed };
        (0..10_000)
            .map(|session| rest.transport(&cancel(session, UNARY), attempt) == REST)
            .collect()
    }

    #[test]
    fn seed_chooses_the_share_of_calls() {
        let count = |percent| choices(percent, 7, 0).into_iter().filter(|is_rest| *is_rest).count();
        assert_eq!((count(0), count(100)), (0, 10_000));
        assert!((2_800..3_200).contains(&count(30)), "{}", count(30));
        assert_eq!(choices(30, 7, 0), choices(30, 7, 0));
        assert_ne!(choices(30, 7, 0), choices(30, 8, 0));
    }

    #[test]
    fn retries_cross_in_both_directions() {
        let pairs: Vec<_> = choices(30, 7, 0).into_iter().zip(choices(30, 7, 1)).collect();
        assert!(pairs.contains(&(true, false)) && pairs.contains(&(false, true)));
    }

    #[test]
    fn streams_and_admin_calls_keep_their_transport() {
        let all = RestShare { share: Share::from_percent(100), seed: 7 };
        assert_eq!(all.transport(&cancel(1, Transport::Stream), 0), Transport::Stream);
        assert_eq!(
            all.transport(&Call { request: Request::GetPolicy, ..cancel(1, UNARY) }, 0),
            UNARY
        );
    }
}
