//! The refund policy in `settings get|set`. Before a change that pays more refunds automatically,
//! the command shows their sum and asks for confirmation.

use std::collections::HashSet;

use clap::{ArgAction, Args};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note, terminal};
use stampede_input as input;
use stampede_input::typed;
use stampede_proto::admin::refund_service_client::RefundServiceClient as Client;
use stampede_proto::admin::{
    GetRefundPolicyRequest, GetRefundPolicyResponse, ListRefundsRequest, RefundPolicy,
    SetRefundPolicyRequest,
};
use stampede_proto::v1::RefundPayer;

use crate::ledger::describe_commit_info;
use crate::ledger::refund::each_refund;
use crate::output::{Record, counted, rupiah};

#[derive(Debug, Args)]
#[group(multiple = true, conflicts_with_all = ["void_refund_percent", "void_window", "version"])]
pub(super) struct RefundArgs {
    /// Gateways whose payments the leader refunds by itself: midtrans, xendit, both with a comma
    /// between them, or off
    #[arg(long, value_name = "GATEWAYS", group = "change", value_parser = parse_gateways)]
    automatic_refunds: Option<Gateways>,
    /// Maximum amount that automatic refunds pay in one day, which ends at midnight in Jakarta
    #[arg(long, value_name = "RUPIAH", group = "change", value_parser = typed::rupiah)]
    daily_refund_cap_idr: Option<i64>,
    /// Check each refund at its gateway, but pay none automatically
    #[arg(long, value_name = "BOOL", group = "change", action = ArgAction::Set)]
    refund_dry_run: Option<bool>,
    /// Pay by Xendit's payout link what a gateway's refund API cannot
    #[arg(long, value_name = "BOOL", group = "change", action = ArgAction::Set)]
    payout_links: Option<bool>,
    /// Amount above which a manual entry needs a second clerk's --approve, or off
    #[arg(long, value_name = "RUPIAH", group = "change", value_parser = parse_threshold)]
    second_clerk_above_idr: Option<Threshold>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Gateways {
    midtrans: bool,
    xendit: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Threshold(Option<i64>);

fn is_off(text: &str) -> bool {
    input::trim(text).eq_ignore_ascii_case("off")
}

fn parse_gateways(text: &str) -> Result<Gateways, &'static str> {
    let mut gateways = Gateways::default();
    for name in text.split(',').filter(|_| !is_off(text)) {
        match input::trim(name).to_ascii_lowercase().as_str() {
            "midtrans" => gateways.midtrans = true,
            "xendit" => gateways.xendit = true,
            _ => return Err("must be midtrans, xendit, midtrans,xendit or off"),
        }
    }
    Ok(gateways)
}

fn parse_threshold(text: &str) -> Result<Threshold, &'static str> {
    if is_off(text) {
        return Ok(Threshold(None));
    }
    let idr = typed::whole_rupiah(text).filter(|idr| *idr >= 0);
    idr.map(|idr| Threshold(Some(idr))).ok_or("must be whole rupiah, such as 1000000, or off")
}

impl RefundArgs {
    /// Returns `old` with these flags applied. The version rises only if a value changes.
    fn applied_to(&self, old: RefundPolicy) -> RefundPolicy {
        let gateways = self
            .automatic_refunds
            .unwrap_or(Gateways { midtrans: old.midtrans, xendit: old.xendit });
        let new = RefundPolicy {
            version: old.version,
            midtrans: gateways.midtrans,
            xendit: gateways.xendit,
            payout_links: self.payout_links.unwrap_or(old.payout_links),
            dry_run: self.refund_dry_run.unwrap_or(old.dry_run),
            daily_cap_idr: self.daily_refund_cap_idr.unwrap_or(old.daily_cap_idr),
            second_clerk_above_idr: self
                .second_clerk_above_idr
                .map_or(old.second_clerk_above_idr, |Threshold(idr)| idr),
        };
        RefundPolicy { version: old.version.saturating_add(u32::from(new != old)), ..new }
    }
}

fn pays_more(old: &RefundPolicy, new: &RefundPolicy) -> bool {
    let is_paying = (new.midtrans || new.xendit) && !new.dry_run;
    let switches = |policy: &RefundPolicy| {
        [policy.midtrans, policy.xendit, policy.payout_links, !policy.dry_run]
    };
    let turns_on = switches(old).into_iter().zip(switches(new)).any(|(was, is)| is && !was);
    is_paying && (turns_on || new.daily_cap_idr > old.daily_cap_idr)
}

/// Returns the number and the sum of the refunds that `new` would pay without a clerk, but the
/// current policy does not.
async fn newly_automatic(global: &Global, new: RefundPolicy) -> Result<(usize, i64), Failure> {
    let payers = vec![RefundPayer::Automatic.into(), RefundPayer::Portal.into()];
    let filter = ListRefundsRequest { payers, ..ListRefundsRequest::default() };
    let mut before = HashSet::new();
    let mut count = 0;
    let mut sum = 0_i64;
    each_refund(global, filter.clone(), |refund| _ = before.insert(refund.payment)).await?;
    each_refund(global, ListRefundsRequest { policy: Some(new), ..filter }, |refund| {
        if !before.contains(&refund.payment) {
            count += 1;
            sum = sum.saturating_add(refund.amount_idr);
        }
    })
    .await?;
    Ok((count, sum))
}

pub(super) async fn fetch(global: &Global) -> Result<GetRefundPolicyResponse, Failure> {
    global
        .admins()
        .send(
            &Call::read("reading the refund policy"),
            Client::get_refund_policy,
            &GetRefundPolicyRequest {},
        )
        .await
}

pub(super) async fn set(
    global: &Global,
    args: &RefundArgs,
    is_confirmed: bool,
) -> Result<Record, Failure> {
    let old = fetch(global).await?.policy.unwrap_or_default();
    let new = args.applied_to(old);
    if (new.midtrans || new.xendit) && new.daily_cap_idr == 0 {
        let message = "automatic refunds need a daily cap: nothing was changed";
        return Err(Failure::new(
            Code::Usage,
            message,
            "add --daily-refund-cap-idr, or stop them with --automatic-refunds off",
        ));
    }
    if pays_more(&old, &new) {
        let (count, sum) = newly_automatic(global, new).await?;
        let count = counted(count, "refund");
        let sum = rupiah(sum);
        let cap = rupiah(new.daily_cap_idr);
        note!("this makes {count} of {sum} automatic now, and later ones too, up to {cap} a day");
        note!(
            "a refund that a clerk has paid, but has neither claimed nor settled, would be paid \
             twice"
        );
        if !is_confirmed && !terminal::agrees("Change the policy?") {
            return Err(Failure::new(
                Code::RefusedForSafety,
                "not confirmed: nothing was changed",
                "skip the question with --yes",
            ));
        }
    }
    let call =
        Call::write("setting the refund policy", "stampede settings get", "repeat the command");
    let set = global
        .admins()
        .send(&call, Client::set_refund_policy, &SetRefundPolicyRequest { policy: Some(new) })
        .await?;
    Ok([describe(&new), describe_commit_info(set.receipt)].concat())
}

pub(crate) fn describe(policy: &RefundPolicy) -> Record {
    let gateways = match (policy.midtrans, policy.xendit) {
        (true, true) => "midtrans,xendit",
        (true, false) => "midtrans",
        (false, true) => "xendit",
        (false, false) => "off",
    };
    vec![
        ("refund_policy_version", json!(policy.version)),
        ("automatic_refunds", json!(gateways)),
        ("daily_refund_cap_idr", json!(policy.daily_cap_idr)),
        ("refund_dry_run", json!(policy.dry_run)),
        ("payout_links", json!(policy.payout_links)),
        ("second_clerk_above_idr", json!(policy.second_clerk_above_idr)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_that_lets_more_money_leave_asks() {
        let on = RefundPolicy { midtrans: true, daily_cap_idr: 100, ..RefundPolicy::default() };
        let off = RefundPolicy { midtrans: false, ..on };
        let dry = RefundPolicy { dry_run: true, ..on };
        let table = [
            (off, on, true),
            (dry, on, true),
            (on, RefundPolicy { xendit: true, ..on }, true),
            (on, RefundPolicy { payout_links: true, ..on }, true),
            (on, RefundPolicy { daily_cap_idr: 101, ..on }, true),
            (on, RefundPolicy { daily_cap_idr: 99, ..on }, false),
            (off, RefundPolicy { daily_cap_idr: 101, ..off }, false),
            (off, dry, false),
            (on, off, false),
            (on, on, false),
        ];
        for (old, new, asks) in table {
            assert_eq!(pays_more(&old, &new), asks, "{old:?} to {new:?}");
        }
    }

    #[test]
    fn off_stands_alone() {
        assert_eq!(
            parse_gateways("Xendit, midtrans"),
            Ok(Gateways { midtrans: true, xendit: true })
        );
        assert_eq!(parse_gateways("OFF"), Ok(Gateways::default()));
        assert_eq!(parse_threshold("off"), Ok(Threshold(None)));
        assert_eq!(parse_threshold("0"), Ok(Threshold(Some(0))));
        for text in ["", "manual", "off,xendit", "xendit,"] {
            assert!(parse_gateways(text).is_err(), "{text:?}");
        }
        assert!(["", "-1", "no"].iter().all(|text| parse_threshold(text).is_err()));
    }
}
