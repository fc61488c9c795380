rule_files: [../../../deploy/package/monitoring/prometheus-rules.yml]
evaluation_interval: 30s
tests:
  - name: a lost node is one alert, which outlasts a change of the leader and ends with the problem
    interval: 30s
    input_series:
      - series: shoal_problem{instance="m1",kind="node-down",level="error",type="node",subject="w1",effect="false"}
        values: 1 1 stale
      - series: shoal_problem{instance="m2",kind="node-down",level="error",type="node",subject="w1",effect="false"}
        values: _ _ _ 1 1 stale
      - series: shoal_problem{instance="m1",kind="too-few-tasks",level="error",type="service",subject="db",effect="true"}
        values: 1 1 stale
    alert_rule_test:
      - { eval_time: 30s, alertname: ShoalProblem, exp_alerts: &lost [{
          exp_labels: { severity: critical, kind: node-down, level: error, type: node, subject: w1 },
          exp_annotations: { summary: "node w1: node-down", description: '"shoal status" shows the cause and the next command.' } }] }
      - { eval_time: 60s, alertname: ShoalProblem, exp_alerts: *lost }
      - { eval_time: 90s, alertname: ShoalProblem, exp_alerts: *lost }
      - { eval_time: 4m, alertname: ShoalProblem }

  - name: a healthy cluster with one election has no alert
    interval: 1m
    input_series:
      - { series: 'swarm_manager_leader{job="shoal",instance="m1"}', values: 1x5 0x15 }
      - { series: 'swarm_manager_leader{job="shoal",instance="m2"}', values: 0x5 1x15 }
      - { series: 'shoal_raft_term{instance="m1"}', values: 2x5 3x15 }
      - { series: 'shoal_raft_fsync_seconds_bucket{le="0.01"}', values: 0+100x20 }
      - { series: 'shoal_raft_fsync_seconds_bucket{le="+Inf"}', values: 0+100x20 }
      - { series: 'shoal_reconcile_passes_total{result="conflict"}', values: 0+5x20 }
      - { series: 'shoal_reconcile_passes_total{result="failed"}', values: 0x5 1x15 }
      - { series: shoal_reconcile_controller_failures_total, values: 0x20 }
      - { series: 'shoal_reconcile_queue_length{kind="normal"}', values: 0 1000 0x18 }
      - { series: 'shoal_export_dropped_total{kind="logs"}', values: 0x20 }
    promql_expr_test:
      - { eval_time: 20m, expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])' }

  - name: each fault of the managers and of the export has its alert
    interval: 1m
    input_series:
      - { series: 'swarm_manager_leader{job="shoal",instance="m1"}', values: 0x20 stale }
      - { series: 'shoal_raft_term{instance="m1"}', values: 0+1x20 }
      - { series: 'shoal_raft_fsync_seconds_bucket{le="0.25"}', values: 0+50x20 }
      - { series: 'shoal_raft_fsync_seconds_bucket{le="1"}', values: 0+100x20 }
      - { series: 'shoal_raft_fsync_seconds_bucket{le="+Inf"}', values: 0+100x20 }
      - { series: 'shoal_reconcile_passes_total{result="failed"}', values: 0x20 }
      - { series: shoal_reconcile_controller_failures_total, values: 0+1x20 }
      - { series: 'shoal_reconcile_queue_length{kind="normal"}', values: 500x20 }
      - { series: 'shoal_export_dropped_total{kind="logs"}', values: 0+1x20 }
      - { series: 'shoal_problem{kind="rolled-back",level="warning",effect="false"}', values: 1x20 }
    promql_expr_test:
      - eval_time: 20m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { value: 1, labels: '{alertname="ShoalProblem",severity="warning"}' }
          - { value: 1, labels: '{alertname="ShoalNoLeader",severity="critical"}' }
          - { value: 1, labels: '{alertname="ShoalLeaderChangesOften",severity="warning"}' }
          - { value: 1, labels: '{alertname="ShoalManagerDiskSlow",severity="warning"}' }
          - { value: 1, labels: '{alertname="ShoalReconcileFails",severity="warning"}' }
          - { value: 1, labels: '{alertname="ShoalReconcileBehind",severity="warning"}' }
          - { value: 1, labels: '{alertname="ShoalExportDrops",severity="warning"}' }
      - eval_time: 24m
        expr: count(ALERTS{alertstate="firing",alertname="ShoalManagersUnreachable"})
        exp_samples: [{ value: 1, labels: "{}" }]
