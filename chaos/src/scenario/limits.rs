//! Bounds on the values of a scenario, and limits that the traffic and the checker share.

use std::time::Duration;

use stampede_chaos_util::share::Share;

/// Node processes on one machine.
pub const NODES_MAX: u16 = 7;
/// Length of a scenario's name, which becomes part of a folder name.
pub const NAME_CHARS_MAX: usize = 40;
/// Length of one phase. A longer drill belongs on dedicated machines.
pub(crate) const PHASE_MAX: Duration = Duration::from_secs(60 * 60);
/// Length of a curve as it is played. It leaves an hour of [`WALL_TIME_MAX`] for the rest of a run.
pub(crate) const CURVE_LENGTH_MAX: Duration = Duration::from_secs(3 * 60 * 60);
/// Lines of a curve's file: a day with a sample for each second fits.
pub(crate) const CURVE_POINTS_MAX: usize = 100_000;
/// Size of a curve's file, which leaves room for a dozen series.
pub(crate) const CURVE_FILE_BYTES_MAX: u64 = 16 << 20;
/// Characters of a cell that an error quotes. Any time or rate is shorter.
pub(crate) const CURVE_CELL_CHARS_SHOWN: usize = 40;
/// Length of a whole run.
pub(crate) const WALL_TIME_MAX: Duration = Duration::from_secs(4 * 60 * 60);
/// Arrival rate of the open-loop schedule.
pub const ORDERS_PER_S_MAX: u32 = 100_000;
/// Rate of the traffic or of a surge, as a multiple of the cluster's capacity.
pub(crate) const TIMES_CAPACITY_MAX: u32 = 10;
/// Length of a surge's ramp, and of its peak. At any rate, its buyers then fit their numbers.
pub(crate) const SURGE_PART_MAX: Duration = Duration::from_secs(2 * 60);
/// Length of the capacity probe.
pub const CAPACITY_PROBE_LENGTH: Duration = Duration::from_secs(10);
/// Initial part of the probe that is not counted, while connections and caches warm up.
pub const CAPACITY_PROBE_WARM_UP: Duration = Duration::from_secs(2);
/// Set by the protocol.
pub const STAMPS_PER_ORDER_MAX: u32 = 10_000;
pub(crate) const ACCOUNTS_MAX: u32 = 10_000_000;
/// Set by the protocol: 31 days.
pub const PAYMENT_WINDOW_MAX: Duration = Duration::from_secs(31 * 24 * 60 * 60);
/// Set by the protocol: 366 days.
pub(crate) const VOID_WINDOW_MAX: Duration = Duration::from_secs(366 * 24 * 60 * 60);
/// Any pause, delay or deadline in a scenario.
pub const DELAY_MAX: Duration = Duration::from_secs(10 * 60);
/// A late payment arrives within this time after its order expired.
pub const LATE_PAYMENT_MAX: Duration = Duration::from_secs(1);
pub(crate) const SERIES_MAX: usize = 16;
/// Stamps in one series, far more than a drill can sell.
pub(crate) const SERIES_STAMPS_MAX: u64 = 1_000_000_000;
/// Attempts of one request.
pub const ATTEMPTS_MAX: u32 = 10_000;
/// Concurrent buyers. Each costs a task and a few hundred bytes.
pub(crate) const BUYERS_IN_FLIGHT_MAX: u32 = 1_000_000;
/// Concurrent calls on one connection. It equals a node's limit, so no call queues in HTTP/2.
pub const CONNECTION_CALLS_MAX: u32 = 1_024;
/// Faults of one kind.
pub(crate) const FAULTS_MAX: u32 = 10_000;

/// Number of times that a condition may fire its faults.
pub(crate) const WHEN_TIMES_MAX: u32 = 1_000;
/// Length of a fault that may overlap another. The other fault may have to wait for a node that
/// this fault still affects. The limit is therefore below the timeouts of such waits
/// (`DISK_FAILURE_EXIT_TIMEOUT`, `STOP_DEADLINE`, `READY_DEADLINE`).
pub const OVERLAPPING_FAULT_MAX: Duration = Duration::from_secs(8);

/// Allowed drift between two clocks of one machine during a drill. The nodes use the wall clock,
/// which can be stepped and slewed; the tool uses the monotonic clock.
pub const CLOCK_SLACK_MS: u64 = 1_000;

/// A run is required to have a double payment only if at least this many are expected on average.
/// The chance of having none is then below one in a hundred million.
pub(crate) const DOUBLE_PAYMENTS_EXPECTED_MIN: u64 = 20;
/// The fees that the provider adds. Without Midtrans' status API, a node accepts no fee above
/// [`FEE_IDR_MAX`].
pub const FEES_IDR: [i64; 3] = [1_500, 4_440, FEE_IDR_MAX];
pub const FEE_IDR_MAX: i64 = 7_500;

/// Polling interval of the log's tail.
pub const EXPORT_INTERVAL: Duration = Duration::from_millis(100);

/// Delay that can be added to a link. A cluster cannot work with more than its longest election
/// timeout.
pub(crate) const LINK_DELAY_MAX: Duration = Duration::from_secs(1);
/// Offset that can be applied to a clock.
pub(crate) const CLOCK_OFFSET_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Share of a link's packets that any one impairment may affect. Above it TCP makes no progress,
/// which is a partition.
pub(crate) const PACKETS_AFFECTED_MAX: Share = Share::from_percent(50);
/// Range of a link's bandwidth limit. Below it an election exceeds its timeout; above it the limit
/// has no effect.
pub(crate) const LINK_BYTES_PER_S_MIN: u64 = 16 << 10;
pub(crate) const LINK_BYTES_PER_S_MAX: u64 = 1 << 30;
/// Smallest CPU limit, as a share of one core. Any less is equivalent to a pause.
pub(crate) const CPU_SHARE_MIN: Share = Share::from_percent(1);
/// Range of a node's memory limit. The kernel's overhead for a process already exceeds the minimum,
/// and a limit above the maximum has no effect.
pub(crate) const MEMORY_BYTES_MIN: u64 = 1 << 20;
pub(crate) const MEMORY_BYTES_MAX: u64 = 1 << 40;
/// Spare file descriptors that a limit may leave a node. With more spare descriptors, the fault
/// would end before clients had used them up.
pub(crate) const DESCRIPTORS_SPARE_MAX: u32 = 256;

/// Orders with which a scenario can fill the ledger.
pub(crate) const PREFILL_ORDERS_MAX: u32 = 10_000_000;

/// Orders of a bulk load. The checker keeps a few hundred bytes of each in memory.
pub(crate) const BULK_ORDERS_MAX: u32 = 20_000_000;
/// Stampings of one order in a bulk load. They are concurrent, and the cost of the search for a
/// linearization grows exponentially with their number.
pub(crate) const BULK_STAMPINGS_PER_ORDER_MAX: u32 = 4;
/// Set by the protocol.
pub(crate) const BATCH_COMMANDS_MAX: u32 = 1_000;
/// Concurrent batches of a bulk load. A node sheds batches once ten full ones are queued.
pub(crate) const BULK_SENDERS_MAX: u32 = 10;

/// Refunds of a run. The provider keeps each charge in memory.
pub(crate) const REFUNDS_MAX: u32 = 1_000_000;
/// The nodes' default `refunds.request_timeout`.
pub(crate) const REFUND_REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// How much longer the nodes' `refunds.status_lag` is than the provider's lag. The margin allows
/// for the difference between their clocks.
pub(crate) const STATUS_LAG_MARGIN: Duration = Duration::from_millis(100);

/// Sealers of a run. They get their ports in the same way as nodes, and so have the same limit.
pub(crate) const SEALERS_MAX: u16 = NODES_MAX;
/// Buyers with documents in a run. Each adds about 20 KB to `uploads.bin`.
pub(crate) const DOCUMENT_BUYERS_MAX: u32 = 100_000;

/// Arrival rate of the buyers who stamp from their accounts. Each makes about fifty calls.
pub(crate) const ACCOUNT_BUYERS_PER_S_MAX: u32 = 200;
/// Arrival rate of the purchases through the load balancer. Their results are kept in memory.
pub(crate) const PURCHASES_PER_S_MAX: u32 = 200;

/// Portals of a run. Each has a connection to every node, and a listener for its webhooks.
pub(crate) const PORTALS_MAX: u32 = 32;

/// The rate of a flood, as a multiple of the cluster's capacity. At a higher rate, the nodes would
/// do nothing but shed.
pub(crate) const FLOOD_MULTIPLE_MAX: u32 = 100;
/// Orders a second of a flood. Each takes about 100 bytes of the history.
pub(crate) const FLOOD_ORDERS_PER_S_MAX: u32 = 1_000_000;
/// Concurrent calls of a flood. Three nodes can carry this many, with one connection to each.
pub(crate) const FLOOD_SENDERS_MAX: u32 = 768;

/// The minimum similarity, from 0 to 1, at which an error message suggests a known name for a
/// misspelt one. A three-letter name with one wrong letter is still similar enough.
pub(crate) const SUGGESTION_SIMILARITY_MIN: f64 = 0.6;
/// Names that an error lists if no name is similar enough to suggest. They fit on two lines of a
/// terminal.
pub(crate) const NAMES_LISTED_MAX: usize = 8;

/// Time for a drained leader to transfer leadership: enough for many attempts.
pub const DRAINED_WITHIN: Duration = Duration::from_secs(3);
/// Time for a node with a low disk to transfer leadership or to reject new orders. After an earlier
/// transfer, a leader first waits for up to five seconds.
pub const LOW_DISK_REACTION_TIMEOUT: Duration = Duration::from_secs(8);
/// A leader that is drained or low on disk space, and still leads after this time, violates safety.
pub const HAND_OVER_TIME_MAX: Duration = Duration::from_secs(15);
