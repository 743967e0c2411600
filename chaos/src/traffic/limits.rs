//! Limits, timeouts and intervals of the load.

use std::time::Duration;

/// Concurrent buyers of the capacity probe before a surge. At 2,000 orders a second each order
/// takes half a second. Many more would overload the cluster and measure too low a capacity.
pub(crate) const SURGE_PROBE_BUYERS: u32 = 1_000;
/// Concurrent buyers of a capacity probe without think time: enough to saturate a fast cluster, and
/// few enough that a cluster at 300 orders a second still answers each call within a typical
/// deadline.
pub(crate) const CAPACITY_PROBE_BUYERS: u32 = 200;
/// Impatient buyers of a surge, in seconds of arrivals at its peak. Further buyers stay away, so
/// that a machine that has become busy since the capacity probe can still clear the backlog.
pub(crate) const SURGE_BACKLOG_S_MAX: u32 = 2;

/// The first of this many parts of a step does not count towards its served rate, because the
/// first purchases are still in flight. A step also ends once this part of it is waiting.
pub(crate) const STEP_PARTS: u32 = 5;
/// A step must serve this share of its rate. Otherwise its queue grows, and a longer step would
/// miss the p99.
pub(crate) const SERVED_PERCENT_MIN: u32 = 95;

/// Interval at which the refund clerk lists the refunds due.
pub(crate) const REFUND_INTERVAL: Duration = Duration::from_millis(500);
/// Refunds per page. It is small so that a run reads many pages.
pub(crate) const REFUND_PAGE: u32 = 50;
/// Refunds that the clerk settles concurrently.
pub(crate) const SETTLEMENTS_IN_FLIGHT_MAX: usize = 16;

/// Tick of the arrival schedule. Arrivals within one tick start together, and each keeps its
/// intended time.
pub(crate) const ARRIVAL_TICK: Duration = Duration::from_millis(2);
/// A run gets overtime only if the heal is more than this late, because every heal is slightly
/// late.
pub(crate) const OVERTIME_MIN: Duration = Duration::from_secs(1);

/// Records per page, and pages per list, that the auditor reads.
pub(crate) const AUDIT_PAGE_MAX: u32 = 100;
pub(crate) const AUDIT_PAGES_MAX: u32 = 20;

/// Orders that are placed after the heal.
pub const FRESH_ORDERS: u32 = 20;
/// Set by the protocol: a node's default deadline for a call, and the longest that it allows.
pub(crate) const SERVER_DEADLINE: Duration = Duration::from_secs(5);
pub(crate) const SERVER_DEADLINE_MAX: Duration = Duration::from_secs(60);
/// Concurrent lookups of unknown outcomes.
pub(crate) const LOOKUPS_IN_FLIGHT_MAX: usize = 64;
/// Delay after a failure to accept a scraper's connection.
pub const SCRAPE_ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Concurrent buyers of the prefill, as in the capacity probe.
pub(crate) const PREFILL_BUYERS: usize = 200;
/// Interval at which a prefilled order and its payment are sent again.
pub(crate) const PREFILL_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Lost sales whose serials are verified after a restore.
pub(crate) const LOST_ISSUES_VERIFIED_MAX: usize = 20;
/// Lost orders that the portals bring up to date concurrently. More would slow down the buyers.
pub(crate) const LOST_ORDERS_IN_FLIGHT_MAX: usize = 16;
/// Time for the leader to apply the payments that reached a restored cluster before their orders
/// did. The leader needs about 100 ms.
pub(crate) const REAPPLY_DEADLINE: Duration = Duration::from_secs(10);
/// In a scenario with a disaster, the longest pause before a buyer stamps a document. The pause is
/// a large fraction of the period that a restore loses. Some sales therefore survive the restore
/// while their stampings are lost.
pub(crate) const STAMPING_PAUSE_MAX: Duration = Duration::from_secs(1);

/// The provider's connections, transfers and notifications. No scenario comes near this limit.
pub(crate) const REFUND_TASKS_MAX: u32 = 1 << 24;
/// Concurrent notifications of refunds: half of what one node takes from the gateways.
pub(crate) const REFUND_NOTICES_IN_FLIGHT_MAX: usize = 64;
/// The first and the longest pause before the notification of a refund is sent again.
pub(crate) const REFUND_NOTICE_PAUSE_MIN: Duration = Duration::from_millis(50);
pub(crate) const REFUND_NOTICE_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Retries of a payout link's notification if a restored cluster refuses it. Xendit sets this
/// limit.
pub(crate) const LINK_NOTICE_RETRIES_MAX: u32 = 6;
/// Unpaid refunds per page. This is the most that the protocol allows.
pub(crate) const UNPAID_REFUNDS_PAGE: u32 = 1_000;
/// Concurrent requests for payout links.
pub(crate) const LINK_REQUESTS_IN_FLIGHT_MAX: usize = 128;
/// A payout link stays valid for this much longer than the slowest buyer takes to claim one. The
/// margin gives the link's id time to reach the portal.
pub(crate) const LINK_EXPIRY_MARGIN: Duration = Duration::from_secs(1);
/// How long the daily cap holds refunds back before the operator lifts it.
pub(crate) const CAP_LIFTED_AFTER: Duration = Duration::from_secs(1);
/// A daily cap that no drill reaches.
pub(crate) const LIFTED_CAP_IDR: i64 = 1_000_000_000_000;

/// Longest pause from a payment to the first upload. Buyers cannot pay while the cluster has no
/// leader, so without this pause hardly any upload would begin during an election.
pub(crate) const UPLOAD_PAUSE_MAX: Duration = Duration::from_secs(2);
/// Concurrent checks of stamped files after the drain. Nodes shed these calls first.
pub(crate) const AUDITS_IN_FLIGHT_MAX: usize = 8;
/// Pages of one account's stamps. A buyer has four stamps in two orders.
pub(crate) const STAMP_PAGES_MAX: u32 = 16;

/// Concurrent retries of requests whose outcome is unknown. Payments and other calls each have this
/// limit. It hardly slows a healthy cluster, which serves a retry in milliseconds, but it bounds
/// the extra load on an overloaded cluster.
pub(crate) const RETRIES_IN_FLIGHT_MAX: usize = 128;
/// Pages of an account's list. It has at most four items, and a page may be empty.
pub(crate) const ACCOUNT_PAGES_MAX: usize = 16;
/// Orders of the large account before it uses a stamp. A node changes how it stores an account at
/// 17 unused orders.
pub(crate) const LARGE_ACCOUNT_ORDERS_MIN: usize = 20;
/// All orders of the large account. The checker goes through them for each read of its balance.
pub(crate) const LARGE_ACCOUNT_ORDERS_MAX: u32 = 200;
/// The large account's pause after its portal's quota has refused an order.
pub(crate) const LARGE_ACCOUNT_QUOTA_PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of calls that a buyer makes for one console report. They read further pages, or
/// ask again while the node is still counting its sales.
pub(crate) const CONSOLE_READS_MAX: usize = 4;
pub(crate) const SALES_COUNT_PAUSE: Duration = Duration::from_millis(250);
/// Events in the page that an account buyer reads.
pub(crate) const FEED_PAGE: u32 = 20;
/// The maximum number of ordinary buyers in a prefill. With this many, even a behaviour with a
/// share of 1 % occurs.
pub(crate) const OLD_BUYERS_MAX: u32 = 1_000;
/// Account buyers of a prefill.
pub(crate) const OLD_ACCOUNT_BUYERS: u32 = 20;
/// Old requests of one kind that are kept, to be sent again.
pub(crate) const OLD_REQUESTS_OF_A_KIND_MAX: usize = 100;
/// Old requests that are sent again in each interval.
pub(crate) const OLD_REQUESTS_AT_ONCE: usize = 5;
/// Concurrent old requests. This equals the number of lists that one node keeps open.
pub(crate) const OLD_REQUESTS_IN_FLIGHT_MAX: usize = 16;

/// How often the operator lists the quotas.
pub(crate) const QUOTA_LIST_INTERVAL: Duration = Duration::from_millis(500);
/// Time for an operator's call about portals to get its response, across elections and overload.
pub(crate) const PORTAL_CALL_DEADLINE: Duration = Duration::from_secs(60);
/// Pause before a failed call about portals is sent to the next node.
pub(crate) const PORTAL_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// A flood may send one extra batch in each interval of this length, so that it continues even
/// while the cluster decides no orders.
pub(crate) const FLOOD_INTERVAL_MAX: Duration = Duration::from_millis(50);
/// How often the flood checks whether it may send another batch.
pub(crate) const FLOOD_TICK: Duration = Duration::from_millis(2);

/// Events in a page of the feed. It is small, so that some pages end in the middle of a log entry.
pub(crate) const FEED_PAGE_EVENTS: u32 = 7;
/// How long a node may wait for the next event of a feed.
pub(crate) const FEED_WAIT_MS: u32 = 200;
/// Connections to the portals' endpoints. A leader opens 16 to each.
pub(crate) const ENDPOINT_CONNECTIONS_MAX: u32 = 4_096;
/// How long webhooks are also signed with the old secret after a rotation. It is short enough to
/// end within a drill of half a minute.
pub(crate) const SECRET_OVERLAP_MS: u32 = 10_000;
/// Time after the drain for the endpoints to get their events: twice a node's longest backoff.
pub(crate) const DELIVERY_DEADLINE: Duration = Duration::from_secs(120);
/// How often the endpoints are listed while the tool waits for the deliveries. A leader records its
/// progress at the same interval.
pub(crate) const DELIVERY_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Time for a real load balancer to serve its first read, and the pause between the attempts.
pub(crate) const BALANCER_ROUTE_DEADLINE: Duration = Duration::from_secs(5);
pub(crate) const BALANCER_ROUTE_PAUSE: Duration = Duration::from_millis(200);
