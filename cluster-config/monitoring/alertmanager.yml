# Alertmanager's routes and inhibition rules for alerts.yml. See docs/operate/monitoring.md.

# Add your integrations, such as pagerduty_configs or webhook_configs, to the first three.
# A receiver without one notifies nobody.
receivers:
  - name: stampede-page
  - name: stampede-ticket
  - name: stampede-watchdog
  - name: stampede-discard

route:
  receiver: stampede-ticket
  group_by: [cluster, alertname]
  # A ticket can wait for the alert that names its cause.
  group_wait: 10m
  group_interval: 5m
  repeat_interval: 24h
  routes:
    - matchers: ['alertname = StampedeWatchdog']
      receiver: stampede-watchdog
      group_wait: 10s
      group_interval: 1m
      repeat_interval: 1m
    - matchers: ['severity = none']
      receiver: stampede-discard
    # Buyers cannot buy. Both delays count towards the two minutes in which a page must be sent.
    - matchers: ['alertname =~ Stampede(NoNodeReady|PurchasesFailing|OrdersStopped|NewOrdersRefused|LeaseExhausted|OrdersRefusedForStock|ClusterHalted|HistoryForked|HistoryLost)']
      receiver: stampede-page
      group_wait: 10s
      group_interval: 10s
      repeat_interval: 4h
    # These may fire for a single scrape, and must be sent before they clear.
    - matchers: ['alertname =~ Stampede(TwoLeadersInOneTerm|LedgerDiffers|LedgersDisagree|PaidNotIssued|RaftStopped)']
      receiver: stampede-page
      group_wait: 2s
      group_interval: 10s
      repeat_interval: 4h
    # The other pages wait until one of the alerts above has had time to inhibit them.
    - matchers: ['severity = critical']
      receiver: stampede-page
      group_wait: 45s
      group_interval: 1m
      repeat_interval: 4h

# Of the alerts that one cause fires, the earliest is the source, because a page cannot be taken
# back. An alert about the correctness of the ledger is never a target.
inhibit_rules:
  # Outages.
  - source_matchers: ['alertname =~ Stampede(ClusterHalted|HistoryForked|HistoryLost)']
    target_matchers: ['alertname =~ Stampede(NoNodeReady|LeaseExhausted)']
    equal: [cluster]
  - source_matchers: ['alertname = StampedeNoNodeReady']
    target_matchers: ['alertname =~ Stampede(NoLeader|InsufficientMembers|ZeroFaultTolerance|MembersDown|MemberNotScraped|NodeNotReady|NodeWithoutStores|RepairWaitsForMember|RepairStuck|NewOrdersRefused|NoSealerReady|LeaseNotKept|LeaseRunningOut|BackupOld|AuditArchiveBehind)']
    equal: [cluster]
  - source_matchers: ['alertname =~ Stampede(NoNodeReady|NewOrdersRefused|LeaseExhausted|ClusterHalted|HistoryForked|HistoryLost)']
    target_matchers: ['alertname =~ Stampede(PurchasesFailing|OrdersStopped)']
    equal: [cluster]
  - source_matchers: ['alertname =~ Stampede(PurchasesFailing|OrdersRefusedForStock)']
    target_matchers: ['alertname = StampedeOrdersStopped']
    equal: [cluster]
  - source_matchers: ['alertname = StampedeRecentOutage']
    target_matchers: ['alertname =~ Stampede(.+BurnFast|SheddingPayments|SheddingLoad|OutcomesUnknown|SealerErrors|PaymentsSilent)']
    equal: [cluster]

  # One failed node.
  - source_matchers: ['alertname =~ Stampede(NodeWithoutStores|LedgerDiffers|StorageErrors)']
    target_matchers: ['alertname =~ Stampede(ZeroFaultTolerance|RaftStopped)']
    equal: [cluster]
  - source_matchers: ['alertname = StampedeZeroFaultTolerance']
    target_matchers: ['alertname =~ Stampede(MembersDown|NodeWithoutLeader|RepairStuck)']
    equal: [cluster]

  # Full disks.
  - source_matchers: ['alertname = StampedeNewOrdersRefused']
    target_matchers: ['alertname = StampedeDiskBelowFloor']
    equal: [cluster]
  - source_matchers: ['alertname = StampedeDiskBelowFloor']
    target_matchers: ['alertname =~ Stampede(DiskLow|DiskWillFill|NodeNotReady)']
    equal: [cluster, instance]

  # Slow disks and overload.
  - source_matchers: ['alertname =~ Stampede(VerySlowFsync|WritesStopped)']
    target_matchers: ['alertname =~ Stampede(SlowFsync|SlowApply|WritesSlowedDown|NodeUnfit)']
    equal: [cluster, instance]
  - source_matchers: ['alertname = StampedeSheddingPayments']
    target_matchers: ['alertname =~ Stampede(.+BurnFast|SheddingLoad|PortalShed)']
    equal: [cluster]
  - source_matchers: ['alertname =~ Stampede(AvailabilityBurnFast|VerySlowFsync|WritesStopped)']
    target_matchers: ['alertname =~ Stampede(Write|Issue)LatencyBurnFast']
    equal: [cluster]
  - source_matchers: ['alertname = StampedeWriteLatencyBurnFast']
    target_matchers: ['alertname = StampedeIssueLatencyBurnFast']
    equal: [cluster]
  - source_matchers: ['alertname =~ Stampede.+BurnFast']
    target_matchers: ['alertname =~ Stampede.+BurnSlow']
    equal: [cluster]

  # A lost backup target.
  - source_matchers: ['alertname = StampedeBackupTargetProblem']
    target_matchers: ['alertname =~ Stampede(BackupOld|AuditArchiveBehind|HistoryUnchecked|LeaseNotKept|BackupUnverified|BackupJobFailed)']
    equal: [cluster]
  - source_matchers: ['alertname = StampedeBackupTargetProblem']
    target_matchers: ['alertname = StampedeNodeUnfit', 'cause = backup_target']
    equal: [cluster]

  # Forecasts that a more urgent alert has overtaken.
  - source_matchers: ['alertname = StampedeLeaseExhausted']
    target_matchers: ['alertname = StampedeLeaseRunningOut']
    equal: [cluster, series]
  - source_matchers: ['alertname = StampedeOrdersRefusedForStock']
    target_matchers: ['alertname = StampedeStockExhaustionSoon']
    equal: [cluster]
  - source_matchers: ['alertname = StampedeStockExhaustionSoon']
    target_matchers: ['alertname = StampedeStockLow']
    equal: [cluster, series]
  - source_matchers: ['alertname =~ Stampede(Sealer)?CertificateExpiresVerySoon']
    target_matchers: ['alertname =~ Stampede(Sealer)?CertificateExpiresSoon']
    equal: [cluster, instance, certificate]
