# TestPromtoolMonitorAlert writes the rule file from docs/audit/TRANSPARENCY.md.
rule_files: [monitor_alert.yaml]
tests:
  - name: four monitors and another job
    interval: 1m
    input_series:
      # It restarts, and takes two minutes to verify again.
      - {series: 'up{job="exonode-monitor", instance="restarted"}', values: 1x4 0 1x24}
      - {series: 'exonode_monitor_ready{job="exonode-monitor", instance="restarted"}', values: 1x4 stale 0 0 1x22}
      # Its token expires, and is replaced after 15 minutes.
      - {series: 'up{job="exonode-monitor", instance="expired"}', values: 1x30}
      - {series: 'exonode_monitor_ready{job="exonode-monitor", instance="expired"}', values: 1x4 0x14 1x10}
      # It ends, as it does after finding a fork.
      - {series: 'up{job="exonode-monitor", instance="ended"}', values: 1x4 0x25}
      - {series: 'exonode_monitor_ready{job="exonode-monitor", instance="ended"}', values: 1x4 stale}
      # It keeps restarting, and never verifies.
      - {series: 'up{job="exonode-monitor", instance="crashing"}', values: 1x4 0 1 0 1 0 1 0 1 0 1 1x15}
      - {series: 'exonode_monitor_ready{job="exonode-monitor", instance="crashing"}', values: 1x4 stale 0 stale 0 stale 0 stale 0 stale 0 1x15}
      - {series: 'up{job="other", instance="other"}', values: 0x30}
    promql_expr_test:
      - {expr: &firing 'count by (instance) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{instance="crashing"}', value: 1}
          - {labels: '{instance="ended"}', value: 1}
          - {labels: '{instance="expired"}', value: 1}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{instance="ended"}', value: 1}]}
