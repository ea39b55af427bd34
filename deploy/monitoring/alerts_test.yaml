# Run with `promtool test rules alerts_test.yaml`. These cases cover the rules that combine several series.
rule_files: [alerts.yaml]
tests:
  - name: a voter dies, and later the quorum is lost
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x20}
      - {series: 'up{job="exonode", instance="b"}', values: 1x4 0x15}
      - {series: 'exonode_is_leader{job="exonode", instance="a"}', values: 1x14 0x5}
      - {series: 'exonode_has_leader{job="exonode", instance="a"}', values: 1x14 0x5}
      - {series: 'exonode_members_dead_voters{job="exonode", instance="a"}', values: 0x4 1x9 2x5}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="ExonodeNodeDown"}', value: 1}
          - {labels: '{alertname="ExonodeDeadVoter"}', value: 1}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ExonodeNodeDown"}', value: 1}
          - {labels: '{alertname="ExonodeNoLeader"}', value: 1}

  - name: checkpoints trail a growing chain, and later stall while the disk fills
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x40}
      - {series: 'exonode_chain_entries{job="exonode", instance="a"}', values: 10+1000x40}
      - {series: 'exonode_checkpoint_final_size{job="exonode", instance="a"}', values: 0+1000x20 20000x19}
      - {series: 'exonode_disk_size_bytes{job="exonode", instance="a"}', values: 10000000000x40}
      - {series: 'exonode_disk_free_bytes{job="exonode", instance="a"}', values: 5000000000x20 1000000000x19}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="ExonodeFinalityLag"}', value: 1}
          - {labels: '{alertname="ExonodeDiskLow"}', value: 1}

  - name: a destination goes down, and the leader changes
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x20}
      - {series: 'exonode_forward_lag_seconds{job="exonode", instance="a", destination="siem"}', values: 0+60x8 stale}
      - {series: 'exonode_forward_lag_seconds{job="exonode", instance="b", destination="siem"}', values: _x9 540+60x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ExonodeForwardingLag"}', value: 1}

  - name: one node repairs an entry at once, another can't, and a third forks
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x20}
      - {series: 'exonode_unrepaired_entries{job="exonode", instance="a"}', values: 0x4 1 0x30}
      - {series: 'exonode_repair_time_seconds{job="exonode", instance="a"}', values: 0x5 360x20}
      - {series: 'exonode_repair_time_seconds{job="exonode", instance="yesterday"}', values: -86400x20}
      - {series: 'exonode_unrepaired_entries{job="exonode", instance="b"}', values: 0x9 2x20}
      - {series: 'exonode_forked{job="exonode", instance="c"}', values: 0x19 1x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ExonodeRepaired"}', value: 1}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ExonodeRepaired"}', value: 1}
          - {labels: '{alertname="ExonodeUnrepairedDamage"}', value: 1}
          - {labels: '{alertname="ExonodeForked"}', value: 1}

  - name: scrubs are overdue on a node that stopped them and on one that never finished, but not on a new or older node
    interval: 1m
    input_series: # tests start at time 0, so nine days ago is -777600
      - {series: 'exonode_scrub_completed_time_seconds{job="exonode", instance="stopped"}', values: -777000x80}
      - {series: 'exonode_scrub_completed_time_seconds{job="exonode", instance="never"}', values: 0x80}
      - {series: 'process_start_time_seconds{job="exonode", instance="never"}', values: -777000x80}
      - {series: 'exonode_scrub_completed_time_seconds{job="exonode", instance="new"}', values: 0x80}
      - {series: 'process_start_time_seconds{job="exonode", instance="new"}', values: -60x80}
      - {series: 'process_start_time_seconds{job="exonode", instance="older"}', values: -777000x80}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="ExonodeScrubOverdue"}', eval_time: 5m, exp_samples: []}
      - expr: count by (instance) (ALERTS{alertname="ExonodeScrubOverdue", alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - {labels: '{instance="stopped"}', value: 1}
          - {labels: '{instance="never"}', value: 1}

  - name: a disk begins to fill
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x80}
      - {series: 'exonode_disk_full_seconds{job="exonode", instance="a"}', values: Inf Inf Inf 100000-60x77}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 2m, exp_samples: []}
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="ExonodeDiskFilling"}', value: 1}
