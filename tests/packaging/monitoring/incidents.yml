# The alerts that fire together in each incident, without the prefix "Stampede". Each of `pages` and
# `tickets` must be sent once, and none of `muted`. An incident's name is its label `cluster`.
no-node-ready:
  pages: [NoNodeReady]
  muted: [NodeNotReady, PurchasesFailing, OrdersStopped, NoSealerReady, RecentOutage]
lost-quorum:
  pages: [NoNodeReady]
  muted: [NoLeader, InsufficientMembers, MembersDown, ZeroFaultTolerance, PurchasesFailing,
    RecentOutage, AvailabilityBurnFast, AvailabilityBurnSlow, WriteLatencyBurnFast,
    SheddingPayments, SealerErrors, BackupOld, AuditArchiveBehind]
halted:
  pages: [ClusterHalted]
  muted: [NoNodeReady, NoLeader, NodeNotReady, PurchasesFailing, LeaseExhausted]
sold-out:
  pages: [OrdersRefusedForStock]
  muted: [StockExhaustionSoon, StockLow, OrdersStopped]
lease-ceiling:
  pages: [LeaseExhausted]
  muted: [LeaseRunningOut, PurchasesFailing, RecentOutage, AvailabilityBurnFast]
full-disks:
  pages: [NewOrdersRefused]
  muted: [DiskBelowFloor, DiskLow, DiskWillFill, PurchasesFailing, OrdersStopped]
lost-balancer:
  pages: [OrdersStopped]
  muted: [RecentOutage, PaymentsSilent]
failing-orders:
  pages: [PurchasesFailing]
  muted: [OrdersStopped, RecentOutage]
wrong-gateway-token:
  pages: [PurchasesFailing]
  tickets: [PaymentSignatureFailures]
  muted: [RecentOutage, PaymentsSilent]
broken-webhook-port:
  pages: [PurchasesFailing]
  muted: [RecentOutage, PaymentsSilent]
after-an-outage:
  muted: [RecentOutage, AvailabilityBurnFast, IssueLatencyBurnFast, SheddingPayments]
lost-node:
  pages: [ZeroFaultTolerance]
  muted: [MembersDown]
unmounted-disk:
  pages: [NodeWithoutStores]
  muted: [ZeroFaultTolerance]
slow-disk:
  pages: [VerySlowFsync]
  muted: [SlowFsync, NodeUnfit, WriteLatencyBurnFast, IssueLatencyBurnFast]
overload:
  pages: [SheddingPayments]
  muted: [SheddingLoad, AvailabilityBurnFast, WriteLatencyBurnFast]
lost-bucket:
  tickets: [BackupTargetProblem]
  muted: [BackupOld, AuditArchiveBehind, HistoryUnchecked, LeaseNotKept, BackupUnverified]
expiring-certificate:
  pages: [CertificateExpiresVerySoon]
  muted: [CertificateExpiresSoon]

# Inhibition must not hide a second cause, or an alert of another cluster.
outage-while-sold-out:
  pages: [OrdersRefusedForStock, NoNodeReady]
failing-payments-while-sold-out:
  pages: [OrdersRefusedForStock, PurchasesFailing]
  muted: [OrdersStopped, RecentOutage]
corruption-during-an-outage:
  pages: [NoNodeReady, TwoLeadersInOneTerm, InvariantViolated, PaidNotIssued, LedgerDiffers,
    LedgersDisagree, ReceiptConflict]
  muted: [RecentOutage]
unrelated:
  pages: [NoLeader, AvailabilityBurnFast]
  tickets: [BackupOld, BackupUnverified, NoBackups, MembersDown]
