# promtool tests of the chart's drill alerts, for release `ledger` of cluster `rush`.
rule_files: [rules.json]
evaluation_interval: 4m

tests:
  - name: a drill that held is quiet until the next one is overdue
    interval: 4m
    input_series:
      - {series: 'stampede_drill_result_exit_code{job="stampede-drill", cluster="rush", scenario="a"}', values: 0x3000}
      - {series: 'stampede_drill_result_timestamp_seconds{job="stampede-drill", cluster="rush", scenario="a"}', values: 0x3000}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 191h, exp_samples: []}
      - expr: ALERTS
        eval_time: 193h
        exp_samples:
          - {labels: 'ALERTS{alertname="StampedeDrillOverdue", alertstate="firing", cluster="rush", severity="warning"}', value: 1}

  - name: a failure fires until a newer drill holds, even one of another scenario
    interval: 4m
    input_series:
      - {series: 'stampede_drill_result_exit_code{job="stampede-drill", cluster="rush", scenario="a"}', values: 1x30}
      - {series: 'stampede_drill_result_timestamp_seconds{job="stampede-drill", cluster="rush", scenario="a"}', values: 0x30}
      - {series: 'stampede_drill_result_exit_code{job="stampede-drill", cluster="rush", scenario="b"}', values: _x15 0x15}
      - {series: 'stampede_drill_result_timestamp_seconds{job="stampede-drill", cluster="rush", scenario="b"}', values: _x15 3600x15}
    alert_rule_test:
      - alertname: StampedeDrillFailed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {cluster: rush, scenario: a, severity: warning}
            exp_annotations:
              summary: The latest drill of cluster rush failed
              description: Scenario a exited with 1. Read the log of the newest job of CronJob shop/ledger-drill.
      - {alertname: StampedeDrillFailed, eval_time: 80m, exp_alerts: []}

  - name: a drill that never reports is overdue, whatever other clusters report
    interval: 4m
    input_series:
      - {series: 'stampede_drill_result_exit_code{job="stampede-drill", cluster="other", scenario="a"}', values: 1x3000}
      - {series: 'stampede_drill_result_timestamp_seconds{job="stampede-drill", cluster="other", scenario="a"}', values: 0+240x3000}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 191h, exp_samples: []}
      - expr: ALERTS
        eval_time: 193h
        exp_samples:
          - {labels: 'ALERTS{alertname="StampedeDrillOverdue", alertstate="firing", cluster="rush", severity="warning"}', value: 1}
