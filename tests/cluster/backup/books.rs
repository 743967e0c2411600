//! The books after a restore: a closed day that lost nothing keeps its balances.

use stampede_base::clock;
use stampede_domain::LedgerTime;
use stampede_input::typed::time::Zone;

use super::backed_up;
use super::restored::restored_from;
use crate::harness::{Cluster, until};
use crate::support::drill_controls::set_clock;
use crate::support::steps::Steps as _;

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

fn set_time(cluster: &Cluster, unix_ms: i64) {
    set_clock(cluster, 1, unix_ms - clock::unix_ms().cast_signed());
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn restore_is_booked_on_its_own_day_and_keeps_the_recovery_point() {
    // Noon in Jakarta, some days ago.
    let last_sale_ms = (clock::unix_ms().cast_signed() / DAY_MS - 4) * DAY_MS + 5 * HOUR_MS;
    let day = Zone::JAKARTA.day_of(last_sale_ms).to_string();
    let books = |cluster: &Cluster| cluster.ok(&format!("books {day}"));
    let mut old = Cluster::new(1);
    old.start_and_wait(1);
    set_time(&old, last_sale_ms);
    old.form();
    old.buy(2);
    let folder = backed_up(&old);

    set_time(&old, last_sale_ms + DAY_MS);
    until("the day has ended", || books(&old)[0]["ended"] == true);
    let closed = books(&old);
    assert_eq!(closed.as_array().unwrap().last().unwrap()["stock"], 999_998);
    old.kill(1);

    let new = restored_from(&folder, &[]);

    assert_eq!(books(&new), closed);
    let recent = ["books", "yesterday", "--through", "today", "--records", "serials_skipped"];
    assert_eq!(new.json(None, &recent)[0]["stock"], -999_998);

    let status = new.ok("recover status");
    let recovery_point_ms = status["recovery_point_at_ms"].as_i64().unwrap();
    assert!((recovery_point_ms - last_sale_ms).abs() < HOUR_MS, "{status}");
}

#[test]
fn clock_that_is_a_month_ahead_does_not_move_ledger_time() {
    let recovery_point = LedgerTime(clock::unix_ms() - 30 * DAY_MS.cast_unsigned());
    assert_eq!(stampede_restore::booking_time(recovery_point), recovery_point);
}
