# promtool tests of the chart's backup alerts, for release `ledger` of cluster `rush`.
rule_files: [rules.json]
evaluation_interval: 4m

tests:
  - name: a failed job fires until a later one succeeds, even if none has before
    interval: 4m
    input_series:
      - {series: 'kube_cronjob_next_schedule_time{namespace="shop", cronjob="ledger-backup"}', values: 21600x60}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="shop", cronjob="ledger-backup"}', values: _x30 7200x30}
      - {series: 'kube_job_owner{namespace="shop", job_name="a", owner_kind="CronJob", owner_name="ledger-backup"}', values: 1x60}
      - {series: 'kube_job_status_start_time{namespace="shop", job_name="a"}', values: 60x60}
      - {series: 'kube_job_failed{namespace="shop", job_name="a", condition="true"}', values: _x10 1x50}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 32m, exp_samples: []}
      - expr: ALERTS
        eval_time: 100m
        exp_samples:
          - {labels: 'ALERTS{alertname="StampedeBackupJobFailed", alertstate="firing", cluster="rush", severity="warning"}', value: 1}
      - {expr: ALERTS, eval_time: 140m, exp_samples: []}

  - name: other jobs do not count, and a CronJob that stops starting jobs fires after its deadline
    interval: 4m
    input_series:
      - {series: 'kube_cronjob_next_schedule_time{namespace="shop", cronjob="ledger-backup"}', values: 3600x120}
      - {series: 'kube_job_owner{namespace="shop", job_name="a", owner_kind="CronJob", owner_name="ledger-drill"}', values: 1x120}
      - {series: 'kube_job_status_start_time{namespace="shop", job_name="a"}', values: 60x120}
      - {series: 'kube_job_failed{namespace="shop", job_name="a", condition="true"}', values: 1x120}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 280m, exp_samples: []}
      - expr: ALERTS
        eval_time: 380m
        exp_samples:
          - {labels: 'ALERTS{alertname="StampedeBackupJobNotScheduled", alertstate="firing", cluster="rush", severity="warning"}', value: 1}

  - name: a suspended CronJob, or no kube-state-metrics, fires too
    interval: 4m
    input_series: []
    promql_expr_test:
      - expr: ALERTS
        eval_time: 80m
        exp_samples:
          - {labels: 'ALERTS{alertname="StampedeBackupJobNotScheduled", alertstate="firing", cluster="rush", severity="warning"}', value: 1}
