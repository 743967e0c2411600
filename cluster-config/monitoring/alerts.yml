# Alerts. `severity`: critical wakes somebody, warning is a ticket, none is the watchdog. Each has a runbook and a test under
# tests/ that shows when it fires and when it does not. They need the recording rules of rules.yml.
groups:

  - name: stampede-alerts-watchdog
    rules:
      - alert: StampedeWatchdog
        # Without targets no other alert can fire, so this one must stop. A target that is down still counts.
        expr: cluster:stampede_targets:count > 0
        labels:
          severity: none
        annotations:
          summary: 'Prometheus watches {{ $labels.cluster }}'
          description: 'It proves that alerts get through: whoever receives it should call out when it stops.'
          runbook_url: runbooks/StampedeWatchdog.md

  - name: stampede-alerts-availability
    rules:
      - alert: StampedeMembersDown
        expr: up{job="stampede"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Node {{ $labels.instance }} of {{ $labels.cluster }} does not answer'
          description: 'Prometheus has not reached {{ $labels.instance }} for 5 minutes (up is {{ $value }}).'
          runbook_url: runbooks/StampedeMembersDown.md
      - alert: StampedeInsufficientMembers
        expr: |
          cluster:stampede_up:sum
          < 1 + floor((cluster:stampede_raft_voters:max or max_over_time(cluster:stampede_raft_voters:max[1d])) / 2)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} has lost its majority'
          description: '{{ $value }} nodes answer, fewer than a majority of the voters: no order can be placed and no payment recorded.'
          runbook_url: runbooks/StampedeInsufficientMembers.md
      - alert: StampedeMemberNotScraped
        expr: cluster:stampede_targets:count < cluster:stampede_raft_voters:max + cluster:stampede_raft_learners:max
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus does not know all nodes of {{ $labels.cluster }}'
          description: 'Prometheus scrapes {{ $value }} nodes, the cluster has more members: nobody would see one of them fail.'
          runbook_url: runbooks/StampedeMemberNotScraped.md
      - alert: StampedeNoLeader
        expr: cluster:stampede_raft_has_leader:max == 0 and cluster:stampede_raft_voters:max > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} has no leader'
          description: 'No node that answers hears a leader (value {{ $value }}): no order can be placed and no payment recorded.'
          runbook_url: runbooks/StampedeNoLeader.md
      - alert: StampedeNodeWithoutLeader
        expr: |
          stampede_raft_has_leader == 0
          and on (cluster, job) cluster:stampede_raft_has_leader:max == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Node {{ $labels.instance }} of {{ $labels.cluster }} hears no leader'
          description: 'The others have a leader, {{ $labels.instance }} does not hear it (value {{ $value }}): it cannot serve.'
          runbook_url: runbooks/StampedeNodeWithoutLeader.md
      - alert: StampedeZeroFaultTolerance
        expr: cluster:stampede_raft_failure_tolerance:min == 0 and cluster:stampede_raft_voters:max > 2
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} stops with the next loss'
          description: 'The cluster serves, but {{ $value }} more voters may fail.'
          runbook_url: runbooks/StampedeZeroFaultTolerance.md
      - alert: StampedeTwoLeadersInOneTerm
        expr: count_values by (cluster, job) ("term", stampede_raft_term and stampede_raft_is_leader == 1) > 1
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} has two leaders in term {{ $labels.term }}'
          description: '{{ $value }} nodes lead in term {{ $labels.term }}, which Raft rules out: a serial may be issued twice.'
          runbook_url: runbooks/StampedeTwoLeadersInOneTerm.md
      - alert: StampedeFrequentLeaderChanges
        # A rolling restart is at worst one hand-over a voter. One more for the first leader that a node sees after its start, and
        # one because `increase` extrapolates.
        expr: cluster:stampede_raft_leader_changes:increase15m > cluster:stampede_raft_voters:max + 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} changes its leader often'
          description: '{{ $value | humanize }} leader changes in 15 minutes: each is a pause for all writes.'
          runbook_url: runbooks/StampedeFrequentLeaderChanges.md
      - alert: StampedeRaftStopped
        expr: stampede_raft_running == 0
        labels:
          severity: critical
        annotations:
          summary: 'Consensus has stopped on {{ $labels.instance }}'
          description: 'Node {{ $labels.instance }} met a fatal error (value {{ $value }}) and ends: the disk, damage, or a bug.'
          runbook_url: runbooks/StampedeRaftStopped.md
      - alert: StampedeNodeNotReady
        # A drain excuses a node for an hour: then it was forgotten.
        expr: stampede_healthcheck{name!="leader"} == 0 unless on (cluster, job, instance) (stampede_draining > min_over_time(stampede_draining[1h]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Node {{ $labels.instance }} fails the check {{ $labels.name }}'
          description: '/readyz of {{ $labels.instance }} has failed by {{ $labels.name }} for 10 minutes (value {{ $value }}): no calls should be sent there.'
          runbook_url: runbooks/StampedeNodeNotReady.md
      - alert: StampedeNodeRestarting
        expr: changes(process_start_time_seconds{job="stampede"}[30m]) > 3
        labels:
          severity: warning
        annotations:
          summary: 'Node {{ $labels.instance }} starts again and again'
          description: '{{ $value }} starts in 30 minutes.'
          runbook_url: runbooks/StampedeNodeRestarting.md

  - name: stampede-alerts-replication
    rules:
      - alert: StampedeFollowerLagging
        expr: |
          cluster:stampede_raft_replication_lag_entries:max > 5000
          and on (cluster, job, peer) label_replace(stampede_node_info, "peer", "$1", "node_id", "(.+)")
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Node {{ $labels.peer }} of {{ $labels.cluster }} lags behind'
          description: '{{ $value }} entries of the log are not known to be on the disk of node {{ $labels.peer }}, which answers.'
          runbook_url: runbooks/StampedeFollowerLagging.md
      - alert: StampedeLearnerStuck
        expr: cluster:stampede_raft_learners:max > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'A learner of {{ $labels.cluster }} does not become a voter'
          description: '{{ $value }} members have been without a vote for an hour: joining has stopped half-way.'
          runbook_url: runbooks/StampedeLearnerStuck.md
      - alert: StampedeJointMembershipStuck
        expr: max by (cluster, job) (stampede_raft_membership_joint) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'A change of the members of {{ $labels.cluster }} is half done'
          description: 'For 10 minutes both the old and the new voters have had to agree to everything (value {{ $value }}): a loss in either stops the cluster.'
          runbook_url: runbooks/StampedeJointMembershipStuck.md
      - alert: StampedeLedgerDiffers
        expr: max by (cluster, job, node) (stampede_ledger_differs) == 1
        labels:
          severity: critical
        annotations:
          summary: 'Node {{ $labels.node }} of {{ $labels.cluster }} holds another ledger than most'
          description: 'By their digests most voters hold the same ledger and node {{ $labels.node }} does not (value {{ $value }}): it serves nobody until it is replaced.'
          runbook_url: runbooks/StampedeLedgerDiffers.md
      - alert: StampedeLedgersDisagree
        expr: max by (cluster, job) (stampede_ledgers_disagree) == 1
        labels:
          severity: critical
        annotations:
          summary: 'The ledgers of {{ $labels.cluster }} differ, and nobody knows which is right'
          description: 'Nodes hold different ledgers as of one log index, and no majority holds the same (value {{ $value }}): all go on serving.'
          runbook_url: runbooks/StampedeLedgersDisagree.md
      - alert: StampedeSlowFsync
        expr: instance:stampede_raft_log_sync_duration_seconds:p99_5m > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} syncs slowly'
          description: '99 % of the log writes with their sync took up to {{ $value | humanizeDuration }}.'
          runbook_url: runbooks/StampedeSlowFsync.md
      - alert: StampedeVerySlowFsync
        expr: instance:stampede_raft_log_sync_duration_seconds:p99_5m > 0.25
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The disk of {{ $labels.instance }} hardly syncs'
          description: '99 % of the log writes with their sync took up to {{ $value | humanizeDuration }}: as long as a write may take in all.'
          runbook_url: runbooks/StampedeVerySlowFsync.md
      - alert: StampedeSlowApply
        expr: instance:stampede_raft_apply_duration_seconds:p99_5m > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Node {{ $labels.instance }} applies slowly'
          description: '99 % of the writes to the ledger took up to {{ $value | humanizeDuration }}.'
          runbook_url: runbooks/StampedeSlowApply.md
      - alert: StampedeDiskStalled
        expr: increase(stampede_raft_disk_stall_step_downs_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The disk of leader {{ $labels.instance }} stalled'
          description: '{{ $labels.instance }} gave up leadership {{ $value | humanize }} times in 15 minutes because a sync did not end.'
          runbook_url: runbooks/StampedeDiskStalled.md
      - alert: StampedeOutcomesUnknown
        expr: |
          cluster:stampede_raft_proposals:rate5m{outcome="unknown"}
          / ignoring (outcome) sum without (outcome) (cluster:stampede_raft_proposals:rate5m) > 0.01
          and ignoring (outcome) sum without (outcome) (cluster:stampede_raft_proposals:rate5m) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Callers of {{ $labels.cluster }} do not learn what happened'
          description: '{{ $value | humanizePercentage }} of the writes ended with an unknown outcome in the last 5 minutes.'
          runbook_url: runbooks/StampedeOutcomesUnknown.md
      - alert: StampedeClockSkew
        expr: max by (cluster, job, node) (abs(stampede_clock_offset_seconds)) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The clock of node {{ $labels.node }} of {{ $labels.cluster }} is wrong'
          description: 'The clock of node {{ $labels.node }} differs by {{ $value | humanizeDuration }} from the time that the cluster goes by.'
          runbook_url: runbooks/StampedeClockSkew.md
      - alert: StampedeVersionSkew
        expr: count without (version, revision) (count by (cluster, job, version, revision) (stampede_build_info)) > 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} runs different versions'
          description: '{{ $value }} versions have run side by side for an hour: an upgrade has stopped half-way.'
          runbook_url: runbooks/StampedeVersionSkew.md

  - name: stampede-alerts-storage
    rules:
      - alert: StampedeDiskLow
        expr: stampede_storage_disk_free_bytes / stampede_storage_disk_size_bytes < 0.1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The disk of {{ $labels.instance }} is nearly full'
          description: '{{ $value | humanizePercentage }} of the disk of the data directory is free.'
          runbook_url: runbooks/StampedeDiskLow.md
      - alert: StampedeDiskBelowFloor
        expr: stampede_storage_disk_below_floor == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The disk of {{ $labels.instance }} has less room than its floor'
          description: '{{ $labels.instance }} has less free than node.disk_floor (value {{ $value }}): with most of the disks so, new orders are refused.'
          runbook_url: runbooks/StampedeDiskBelowFloor.md
      - alert: StampedeNewOrdersRefused
        expr: max by (cluster, job) (stampede_admission_new_orders_refused) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} takes no new orders: too few disks have room'
          description: 'Fewer than a majority of the nodes answer and have more room than node.disk_floor (value {{ $value }}).'
          runbook_url: runbooks/StampedeNewOrdersRefused.md
      - alert: StampedeDiskWillFill
        expr: |
          predict_linear(stampede_storage_disk_free_bytes[6h], 86400) < 0
          and stampede_storage_disk_free_bytes / stampede_storage_disk_size_bytes < 0.5
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within a day'
          description: 'At the speed of the last 6 hours {{ $value | humanize1024 }}B are missing in 24 hours.'
          runbook_url: runbooks/StampedeDiskWillFill.md
      - alert: StampedeWritesStopped
        expr: stampede_storage_write_stopped == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'RocksDB takes no writes on {{ $labels.instance }}'
          description: 'The {{ $labels.store }} of {{ $labels.instance }} waits for flushes or compactions (value {{ $value }}).'
          runbook_url: runbooks/StampedeWritesStopped.md
      - alert: StampedeWritesSlowedDown
        expr: stampede_storage_delayed_write_rate_bytes > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'RocksDB slows writes down on {{ $labels.instance }}'
          description: 'The {{ $labels.store }} of {{ $labels.instance }} is held to {{ $value | humanize1024 }}B a second: compaction does not keep up.'
          runbook_url: runbooks/StampedeWritesSlowedDown.md
      - alert: StampedeStorageErrors
        expr: increase(stampede_storage_background_errors_total[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: 'Flushes or compactions fail on {{ $labels.instance }}'
          description: '{{ $value | humanize }} of the {{ $labels.store }} failed in 15 minutes: the disk is full or broken.'
          runbook_url: runbooks/StampedeStorageErrors.md
      - alert: StampedeStorageSilent
        expr: time() - (stampede_storage_asked_timestamp_seconds > 0) > 120
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The storage of {{ $labels.instance }} does not say how it does'
          description: 'The last answer is {{ $value | humanizeDuration }} old: the disk does not answer.'
          runbook_url: runbooks/StampedeStorageSilent.md
      - alert: StampedeDescriptorsLow
        expr: process_open_fds{job="stampede"} / process_max_fds{job="stampede"} > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is running out of file descriptors'
          description: '{{ $value | humanizePercentage }} of the descriptors that it may have are open.'
          runbook_url: runbooks/StampedeDescriptorsLow.md

  - name: stampede-alerts-load
    rules:
      - alert: StampedeSheddingLoad
        expr: |
          sum without (class) (cluster:stampede_admission_shed:rate5m)
          / (
            sum without (class) (cluster:stampede_admission_shed:rate5m)
            + sum without (outcome) (cluster:stampede_raft_proposals:rate5m{outcome="committed"})
          ) > 0.01
          and sum without (class) (cluster:stampede_admission_shed:rate5m) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} turns work away'
          description: '{{ $value | humanizePercentage }} of the calls to write were turned away early in the last 5 minutes.'
          runbook_url: runbooks/StampedeSheddingLoad.md
      - alert: StampedeSheddingPayments
        expr: |
          sum by (cluster, job) (
            increase(stampede_admission_shed_total{class="confirmation"}[5m])
            or label_replace(increase(stampede_admission_not_in_time_total{class="confirmation"}[5m]), "end", "late", "", "")
            or increase(stampede_webhook_turned_away_total[5m])
            or label_replace(increase(stampede_webhook_made_room_total[5m]), "end", "given up", "", "")
          ) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} turns payments away'
          description: '{{ $value | humanize }} confirmations of paid money were turned away or waited in vain in 5 minutes, or connections were given up that may have brought them.'
          runbook_url: runbooks/StampedeSheddingPayments.md
      - alert: StampedeClientPortFull
        expr: increase(stampede_client_connections_turned_away_total[5m]) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} closes new connections of its clients'
          description: '{{ $value | humanize }} connections to the client port were closed in 5 minutes because all places are taken: payments come over them, too.'
          runbook_url: runbooks/StampedeClientPortFull.md

  # Each looks at a long and a short window: the long one says that it matters, the short one that it still goes on. Fewer than
  # 0.05 calls a second say nothing of a service level. (Google's SRE workbook, chapter 5.)
  - name: stampede-alerts-service-levels
    rules:
      - alert: StampedeAvailabilityBurnFast
        expr: |
          (
            cluster:stampede_calls_failed:ratio_rate1h > 14.4 * 0.0005
            and cluster:stampede_calls_failed:ratio_rate5m > 14.4 * 0.0005
            and cluster:stampede_calls_valid:rate1h > 0.05
          )
          or
          (
            cluster:stampede_calls_failed:ratio_rate6h > 6 * 0.0005
            and cluster:stampede_calls_failed:ratio_rate30m > 6 * 0.0005
            and cluster:stampede_calls_valid:rate6h > 0.05
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} spends its budget of failed calls fast'
          description: '{{ $value | humanizePercentage }} of the calls failed: at this pace the budget of 30 days is gone in two to five days.'
          runbook_url: runbooks/StampedeAvailabilityBurnFast.md
      - alert: StampedeAvailabilityBurnSlow
        expr: |
          (
            cluster:stampede_calls_failed:ratio_rate1d > 3 * 0.0005
            and cluster:stampede_calls_failed:ratio_rate2h > 3 * 0.0005
            and cluster:stampede_calls_valid:rate1d > 0.05
          )
          or
          (
            cluster:stampede_calls_failed:ratio_rate3d > 1 * 0.0005
            and cluster:stampede_calls_failed:ratio_rate6h > 1 * 0.0005
            and cluster:stampede_calls_valid:rate3d > 0.05
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} spends its budget of failed calls'
          description: '{{ $value | humanizePercentage }} of the calls failed: at this pace the budget of 30 days does not last.'
          runbook_url: runbooks/StampedeAvailabilityBurnSlow.md
      - alert: StampedeWriteLatencyBurnFast
        expr: |
          (
            cluster:stampede_writes_slow:ratio_rate1h > 14.4 * 0.01
            and cluster:stampede_writes_slow:ratio_rate5m > 14.4 * 0.01
            and cluster:stampede_writes:rate1h > 0.05
          )
          or
          (
            cluster:stampede_writes_slow:ratio_rate6h > 6 * 0.01
            and cluster:stampede_writes_slow:ratio_rate30m > 6 * 0.01
            and cluster:stampede_writes:rate6h > 0.05
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} spends its budget of slow writes fast'
          description: '{{ $value | humanizePercentage }} of the writes took longer than 250 ms: at this pace the budget of 30 days is gone in two to five days.'
          runbook_url: runbooks/StampedeWriteLatencyBurnFast.md
      - alert: StampedeWriteLatencyBurnSlow
        expr: |
          (
            cluster:stampede_writes_slow:ratio_rate1d > 3 * 0.01
            and cluster:stampede_writes_slow:ratio_rate2h > 3 * 0.01
            and cluster:stampede_writes:rate1d > 0.05
          )
          or
          (
            cluster:stampede_writes_slow:ratio_rate3d > 1 * 0.01
            and cluster:stampede_writes_slow:ratio_rate6h > 1 * 0.01
            and cluster:stampede_writes:rate3d > 0.05
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} spends its budget of slow writes'
          description: '{{ $value | humanizePercentage }} of the writes took longer than 250 ms: at this pace the budget of 30 days does not last.'
          runbook_url: runbooks/StampedeWriteLatencyBurnSlow.md
      - alert: StampedeIssueLatencyBurnFast
        expr: |
          (
            cluster:stampede_issues_slow:ratio_rate1h > 14.4 * 0.001
            and cluster:stampede_issues_slow:ratio_rate5m > 14.4 * 0.001
            and cluster:stampede_issues:rate1h > 0.05
          )
          or
          (
            cluster:stampede_issues_slow:ratio_rate6h > 6 * 0.001
            and cluster:stampede_issues_slow:ratio_rate30m > 6 * 0.001
            and cluster:stampede_issues:rate6h > 0.05
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} spends its budget of late stamps fast'
          description: '{{ $value | humanizePercentage }} of the paid orders got their stamps later than 5 s after the payment: at this pace the budget of 30 days is gone in two to five days.'
          runbook_url: runbooks/StampedeIssueLatencyBurnFast.md
      - alert: StampedeIssueLatencyBurnSlow
        expr: |
          (
            cluster:stampede_issues_slow:ratio_rate1d > 3 * 0.001
            and cluster:stampede_issues_slow:ratio_rate2h > 3 * 0.001
            and cluster:stampede_issues:rate1d > 0.05
          )
          or
          (
            cluster:stampede_issues_slow:ratio_rate3d > 1 * 0.001
            and cluster:stampede_issues_slow:ratio_rate6h > 1 * 0.001
            and cluster:stampede_issues:rate3d > 0.05
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} spends its budget of late stamps'
          description: '{{ $value | humanizePercentage }} of the paid orders got their stamps later than 5 s after the payment: at this pace the budget of 30 days does not last.'
          runbook_url: runbooks/StampedeIssueLatencyBurnSlow.md

  - name: stampede-alerts-business
    rules:
      - alert: StampedePaidNotIssued
        expr: cluster:stampede_paid_not_issued_orders:max > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} has paid orders without stamps'
          description: '{{ $value }} orders are paid and have no stamps, which one log entry rules out: the ledger is damaged or has a bug.'
          runbook_url: runbooks/StampedePaidNotIssued.md
      - alert: StampedeInvariantViolated
        expr: sum by (cluster, job, invariant) (increase(stampede_invariant_violations_total[5m])) > 0
        labels:
          severity: critical
        annotations:
          summary: 'The sums of {{ $labels.cluster }} contradict each other: {{ $labels.invariant }}'
          description: '{{ $value | humanize }} looks at the ledger in 5 minutes found that {{ $labels.invariant }} does not add up.'
          runbook_url: runbooks/StampedeInvariantViolated.md
      - alert: StampedeRefundsOverdue
        expr: cluster:stampede_oldest_refund_due_age_seconds:max > 86400
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} owes money back for more than a day'
          description: 'The oldest refund is due for {{ $value | humanizeDuration }}.'
          runbook_url: runbooks/StampedeRefundsOverdue.md
      - alert: StampedeStockLow
        expr: cluster:stampede_stock:days_left < 7
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'Series {{ $labels.series }} of {{ $labels.cluster }} is running out'
          description: 'At the speed of the last 6 hours series {{ $labels.series }} lasts {{ $value | printf "%.1f" }} days.'
          runbook_url: runbooks/StampedeStockLow.md
      - alert: StampedeStockExhaustionSoon
        expr: cluster:stampede_stock:days_left < 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Series {{ $labels.series }} of {{ $labels.cluster }} is about to be sold out'
          description: 'At the speed of the last 6 hours series {{ $labels.series }} lasts {{ $value | printf "%.1f" }} days.'
          runbook_url: runbooks/StampedeStockExhaustionSoon.md
      - alert: StampedeOrdersRefusedForStock
        expr: sum by (cluster, job) (increase(stampede_stock_exhausted_refusals_total[5m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} refuses orders: a series is sold out'
          description: '{{ $value | humanize }} orders were refused for want of stamps in 5 minutes.'
          runbook_url: runbooks/StampedeOrdersRefusedForStock.md
      - alert: StampedePaymentsSilent
        expr: sum without (outcome) (cluster:stampede_payments:delta30m) == 0 and cluster:stampede_orders_placed:delta30m > 20
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'No payment reaches {{ $labels.cluster }}'
          description: 'Orders are placed, but {{ $value }} payments were recorded in 30 minutes: a gateway or its way to us is broken.'
          runbook_url: runbooks/StampedePaymentsSilent.md
      - alert: StampedePaymentSignatureFailures
        expr: sum by (cluster, job, gateway, outcome) (increase(stampede_webhook_notices_total{outcome=~"forged|not_configured"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Notices of {{ $labels.gateway }} cannot be proved'
          description: '{{ $value | humanize }} notices in 5 minutes ended as {{ $labels.outcome }}: a key was replaced or is missing here, or somebody tries.'
          runbook_url: runbooks/StampedePaymentSignatureFailures.md
      - alert: StampedePaymentNoticesUnrecorded
        expr: sum by (cluster, job, gateway, outcome) (increase(stampede_webhook_notices_total{outcome=~"reversed|unknown|unusable|conflict"}[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'Genuine notices of {{ $labels.gateway }} recorded nothing'
          description: '{{ $value | humanize }} notices in 15 minutes ended as {{ $labels.outcome }}: money may have moved that the ledger does not know.'
          runbook_url: runbooks/StampedePaymentNoticesUnrecorded.md
