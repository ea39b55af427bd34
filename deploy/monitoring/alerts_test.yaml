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
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ExonodeNoLeader"}', value: 1}

  - name: one node crashes once, and another keeps crashing; for a while, no node runs
    interval: 1m
    input_series:
      - {series: 'exonode_member_crashes{job="exonode", instance="a", member="once"}', values: 0 1x60 0x20}
      - {series: 'exonode_member_crashes{job="exonode", instance="a", member="often"}', values: 0 1 2 3x5 stale _x5 3x45 0x20}
      - {series: 'exonode_member_crashes{job="exonode", instance="b", member="often"}', values: 0 stale 1 stale}
    promql_expr_test:
      - {expr: &crashing 'count by (member) (ALERTS{alertname="ExonodeNodeCrashing", alertstate="firing"})', eval_time: 1m, exp_samples: []}
      - {expr: *crashing, eval_time: 2m, exp_samples: [{labels: '{member="often"}', value: 1}]}
      - {expr: *crashing, eval_time: 13m, exp_samples: [{labels: '{member="often"}', value: 1}]}
      - {expr: *crashing, eval_time: 75m, exp_samples: []}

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

  - name: a destination gets an entry without its payload
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x90}
      - {series: 'exonode_forward_shortened_total{job="exonode", instance="a", destination="siem"}', values: 0x9 1x80}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ExonodeForwardingOmitsPayloads"}', value: 1}
      - {expr: ALERTS, eval_time: 80m, exp_samples: []}

  - name: a destination refuses an entry
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x90}
      - {series: 'exonode_forward_skipped_total{job="exonode", instance="a", destination="siem"}', values: 0x9 1x80}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ExonodeForwardingSkipsEntries"}', value: 1}
      - {expr: ALERTS, eval_time: 80m, exp_samples: []}

  - name: a filter can't decide an entry
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x90}
      - {series: 'exonode_forward_undecided_withheld_total{job="exonode", instance="a", destination="siem"}', values: 0x9 1x80}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ExonodeForwardingWithholdsEntries"}', value: 1}
      - {expr: ALERTS, eval_time: 80m, exp_samples: []}

  - name: one node repairs an entry at once, another can't, a third forks, and one meets a copy
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x20}
      - {series: 'exonode_unrepaired_entries{job="exonode", instance="a"}', values: 0x4 1 0x30}
      - {series: 'exonode_repair_time_seconds{job="exonode", instance="a"}', values: 0x5 360x20}
      - {series: 'exonode_repair_time_seconds{job="exonode", instance="yesterday"}', values: -86400x20}
      - {series: 'exonode_unrepaired_entries{job="exonode", instance="b"}', values: 0x9 2x20}
      - {series: 'exonode_forked{job="exonode", instance="c"}', values: 0x19 1x10}
      - {series: 'exonode_node_copies{job="exonode", instance="a"}', values: 0x14 1x9 0x10}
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
          - {labels: '{alertname="ExonodeNodeCopied"}', value: 1}

  - name: one barred node joins again at once, and another stays barred and refused
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x20}
      - {series: 'exonode_barred{job="exonode", instance="a"}', values: 0x2 1 0x20}
      - {series: 'exonode_barred{job="exonode", instance="b"}', values: 0x9 1x10}
      - {series: 'exonode_refused_peers{job="exonode", instance="c"}', values: 0x2 1 0x5 1x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 6m, exp_samples: []}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="ExonodeNodeBarred"}', value: 1}
          - {labels: '{alertname="ExonodePeerRefused"}', value: 1}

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

  - name: the archive has each problem, which two nodes see, and one node can't compress
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x80}
      - {series: 'exonode_archive_problem{job="exonode", instance="a", kind="unavailable"}', values: 0x4 1x75}
      - {series: 'exonode_archive_problem{job="exonode", instance="b", kind="unavailable"}', values: 0x4 1x75}
      - {series: 'exonode_archive_problem{job="exonode", instance="a", kind="object"}', values: 0x4 1x75}
      - {series: 'exonode_archive_problem{job="exonode", instance="a", kind="erasure"}', values: 0x4 1x75}
      - {series: 'exonode_archive_problem{job="exonode", instance="a", kind="owner"}', values: 0x4 1x75}
      - {series: 'exonode_archive_problem{job="exonode", instance="b", kind="history"}', values: 0x4 1x75}
      - {series: 'exonode_compression_failing{job="exonode", instance="a"}', values: 0x4 1x75}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 2m, exp_samples: []}
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="ExonodeArchiveUnavailable"}', value: 1}
          - {labels: '{alertname="ExonodeArchiveDamaged"}', value: 1}
          - {labels: '{alertname="ExonodeArchiveShared"}', value: 1}
          - {labels: '{alertname="ExonodeArchiveErasureBlocked"}', value: 1}
          - {labels: '{alertname="ExonodeArchiveNotOwned"}', value: 1}
          - {labels: '{alertname="ExonodeCompressionFailing"}', value: 1}

  - name: after an outage, nodes with new addresses begin an empty ledger, which outgrows the old one; then a backup is restored
    interval: 1m
    input_series:
      - {series: 'exonode_chain_start_time_seconds{job="exonode", instance="old"}', values: 100x9 stale}
      - {series: 'exonode_chain_entries{job="exonode", instance="old"}', values: 5000x9 stale}
      - {series: 'exonode_chain_start_time_seconds{job="exonode", instance="new"}', values: _x30 1800x29 100x10}
      - {series: 'exonode_chain_entries{job="exonode", instance="new"}', values: _x30 10+500x29 4000x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="ExonodeLedgerReplaced", alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeEntriesLost", alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeLedgerReplaced", alertstate="firing"})', eval_time: 31m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="ExonodeEntriesLost", alertstate="firing"})', eval_time: 35m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="ExonodeLedgerReplaced", alertstate="firing"})', eval_time: 55m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="ExonodeEntriesLost", alertstate="firing"})', eval_time: 55m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeLedgerReplaced", alertstate="firing"})', eval_time: 65m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeEntriesLost", alertstate="firing"})', eval_time: 65m, exp_samples: [{labels: '{}', value: 1}]}

  - name: one node is replaced, and fetches the chain while the others restart
    interval: 1m
    input_series:
      - {series: 'exonode_chain_start_time_seconds{job="exonode", instance="a"}', values: 100x9 stale _x9 100x10}
      - {series: 'exonode_chain_entries{job="exonode", instance="a"}', values: 5000x9 stale _x9 5010x10}
      - {series: 'exonode_chain_start_time_seconds{job="exonode", instance="b"}', values: 100x4 stale _x3 100x20}
      - {series: 'exonode_chain_entries{job="exonode", instance="b"}', values: 5000x4 0x3 2000x10 5010x10}
      - {series: 'exonode_has_leader{job="exonode", instance="b"}', values: 1x4 0x14 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="ExonodeLedgerReplaced", alertstate="firing"})', eval_time: 18m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeEntriesLost", alertstate="firing"})', eval_time: 18m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeLedgerReplaced", alertstate="firing"})', eval_time: 28m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeEntriesLost", alertstate="firing"})', eval_time: 28m, exp_samples: []}

  - name: one of two locations has problems for a while, and a node that is cut off has old reports of both
    interval: 1m
    input_series:
      - {series: 'exonode_is_leader{job="exonode", instance="a"}', values: 1x20}
      - {series: 'exonode_is_leader{job="exonode", instance="b"}', values: 0x20}
      - {series: 'exonode_backup_overdue{job="exonode", instance="a", location="/far"}', values: 0x4 1x5 0x9}
      - {series: 'exonode_backup_overdue{job="exonode", instance="a", location="/near"}', values: 0x20}
      - {series: 'exonode_backup_overdue{job="exonode", instance="b", location="/near"}', values: 1x20}
      - {series: 'exonode_backup_unrestorable{job="exonode", instance="a", location="/far"}', values: 0x4 1x5 0x9}
      - {series: 'exonode_backup_unrestorable{job="exonode", instance="a", location="/near"}', values: 0x20}
      - {series: 'exonode_backup_unrestorable{job="exonode", instance="b", location="/near"}', values: 1x20}
      - {series: 'exonode_backup_vanished{job="exonode", instance="a", location="/far"}', values: 0x4 1x5 0x9}
      - {series: 'exonode_backup_vanished{job="exonode", instance="b", location="/near"}', values: 1x20}
      - {series: 'exonode_backup_other_ledger{job="exonode", instance="a", location="/far"}', values: 0x4 1x5 0x9}
      - {series: 'exonode_backup_other_ledger{job="exonode", instance="a", location="/near"}', values: 0x20}
      - {series: 'exonode_backup_other_ledger{job="exonode", instance="b", location="/near"}', values: 1x20}
      - {series: 'exonode_backup_overdue_series{job="exonode", instance="a", location="/far"}', values: 0x4 1x5 0x9}
      - {series: 'exonode_backup_overdue_series{job="exonode", instance="a", location="/near"}', values: 0x20}
      - {series: 'exonode_backup_overdue_series{job="exonode", instance="b", location="/near"}', values: 1x20}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"ExonodeBackup.*"})', eval_time: 4m, exp_samples: []}
      - expr: 'count by (alertname, location) (ALERTS{alertname=~"ExonodeBackup.*", alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="ExonodeBackupStopped", location="/far"}', value: 1}
          - {labels: '{alertname="ExonodeBackupUnrestorable", location="/far"}', value: 1}
          - {labels: '{alertname="ExonodeBackupVanished", location="/far"}', value: 1}
          - {labels: '{alertname="ExonodeBackupOtherLedger", location="/far"}', value: 1}
          - {labels: '{alertname="ExonodeBackupNotDeleted", location="/far"}', value: 1}
      - {expr: 'count(ALERTS{alertname=~"ExonodeBackup.*"})', eval_time: 16m, exp_samples: []}

  - name: no backup was ever made
    interval: 5m # tests start at time 0, so that counts as a backup for 26 hours
    input_series:
      - {series: 'exonode_backup_time_seconds{job="exonode", instance="a"}', values: 0x330}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="ExonodeBackupOverdue", alertstate="firing"})', eval_time: 26h45m, exp_samples: [{labels: '{}', value: 1}]}

  - name: a node restarts after a backup, and the next backup is late
    interval: 5m
    input_series:
      - {series: 'exonode_backup_time_seconds{job="exonode", instance="a"}', values: 0 300x2 0x330}
      - {series: 'exonode_backup_time_seconds{job="exonode", instance="b"}', values: 0x323 97200x9}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="ExonodeBackupOverdue", alertstate="firing"})', eval_time: 25h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeBackupOverdue", alertstate="firing"})', eval_time: 26h45m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="ExonodeBackupOverdue", alertstate="firing"})', eval_time: 27h10m, exp_samples: []}

  - name: a standby falls behind
    interval: 1m
    input_series:
      - {series: 'exonode_standby_lag_seconds{job="exonode", instance="n1"}', values: '0.2x5 60+60x5'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="ExonodeStandbyBehind", alertstate="firing"})', eval_time: 5m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="ExonodeStandbyBehind", alertstate="firing"})', eval_time: 9m, exp_samples: [{labels: '{}', value: 1}]}

  - name: one event is refused, and the node that refused it stops; another workspace waits a little, and later a lot
    interval: 1m
    input_series:
      - {series: 'exonode_undelivered_recent{job="exonode", instance="a", outcome="refused"}', values: 0x4 1 1 stale}
      - {series: 'exonode_undelivered_recent{job="exonode", instance="b", outcome="refused"}', values: 0x4 1x4 0x20}
      - {series: 'exonode_undelivered_recent{job="exonode", instance="a", outcome="slowed"}', values: 0 99x5 stale}
      - {series: 'exonode_undelivered_recent{job="exonode", instance="b", outcome="slowed"}', values: 0 99x13 100 4276x4 0x9}
    promql_expr_test:
      - {expr: &undelivered 'count by (code) (ALERTS{alertname="ExonodeEventsUndelivered", alertstate="firing"})', eval_time: 4m, exp_samples: []}
      - {expr: *undelivered, eval_time: 5m, exp_samples: [{labels: '{code="events_refused"}', value: 1}]}
      - {expr: *undelivered, eval_time: 9m, exp_samples: [{labels: '{code="events_refused"}', value: 1}]}
      - {expr: *undelivered, eval_time: 10m, exp_samples: []}
      - {expr: *undelivered, eval_time: 15m, exp_samples: [{labels: '{code="events_slowed"}', value: 1}]}
      - {expr: *undelivered, eval_time: 21m, exp_samples: []}

  - name: a token is due for a moment; later the administrators' end comes near, until they renew their tokens
    interval: 1m
    input_series:
      - {series: 'exonode_running_out{job="exonode", instance="a", what="token", level="notice"}', values: 0 1 1 0x27}
      - {series: 'exonode_running_out{job="exonode", instance="a", what="administrators", level="notice"}', values: 0x4 1x9 0x15}
      - {series: 'exonode_running_out{job="exonode", instance="b", what="administrators", level="notice"}', values: 0x4 1x9 0x15}
      - {series: 'exonode_running_out{job="exonode", instance="a", what="administrators", level="warning"}', values: 0x14 1x9 0x5}
      - {series: 'exonode_running_out{job="exonode", instance="b", what="administrators", level="warning"}', values: 0x14 1x9 0x5}
    promql_expr_test:
      - {expr: &running_out 'count by (what, severity) (ALERTS{alertname="ExonodeRunningOut", alertstate="firing"})', eval_time: 2m, exp_samples: []}
      - {expr: *running_out, eval_time: 7m, exp_samples: [{labels: '{what="administrators", severity="warning"}', value: 1}]}
      - {expr: *running_out, eval_time: 17m, exp_samples: [{labels: '{what="administrators", severity="critical"}', value: 1}]}
      - {expr: *running_out, eval_time: 25m, exp_samples: []}

  - name: a dead voter is no longer a target, and then all nodes stop
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x10 0x10}
      - {series: 'up{job="exonode", instance="b"}', values: 1x10 0x10}
      - {series: 'exonode_is_leader{job="exonode", instance="a"}', values: 1x10 stale}
      - {series: 'exonode_members_dead_voters{job="exonode", instance="a"}', values: 1x10 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="ExonodeDeadVoter"}', value: 1}]}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="ExonodeAllNodesDown"}', value: 1}]}

  - name: the nodes don't reach each other
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x20}
      - {series: 'exonode_has_leader{job="exonode", instance="a"}', values: 0x20}
      - {series: 'exonode_raft_heartbeat_age_seconds{job="exonode", instance="a"}', values: 20+60x20}
      - {series: 'exonode_checkpoint_blocked{job="exonode", instance="a"}', values: 1x20}
      - {series: 'exonode_chain_entries{job="exonode", instance="a"}', values: 10x20}
      - {series: 'exonode_checkpoint_final_size{job="exonode", instance="a"}', values: 9x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="ExonodeNoLeader"}', value: 1}]}

  - name: a disk fills, with one alert at a time
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x100}
      - {series: 'exonode_disk_size_bytes{job="exonode", instance="a"}', values: 10000000000x100}
      - {series: 'exonode_disk_free_bytes{job="exonode", instance="a"}', values: 1000000000x80 100000000x20}
      - {series: 'exonode_disk_full_seconds{job="exonode", instance="a"}', values: 9000x100}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="ExonodeDiskLow"}', value: 1}]}
      - {expr: *firing, eval_time: 70m, exp_samples: [{labels: '{alertname="ExonodeDiskFilling"}', value: 1}]}
      - {expr: *firing, eval_time: 90m, exp_samples: [{labels: '{alertname="ExonodeDiskAlmostFull"}', value: 1}]}

  - name: one approved operation is carried out soon, and another is forgotten
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x120}
      - {series: 'exonode_running_out{job="exonode", instance="a", what="operation", level="notice"}', values: 0 1x20 0x10 1x90}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 80m, exp_samples: []}
      - {expr: *firing, eval_time: 100m, exp_samples: [{labels: '{alertname="ExonodeRunningOut"}', value: 1}]}

  - name: a standby stops, and later two voters vanish from the targets
    interval: 1m
    input_series:
      - {series: 'up{job="exonode", instance="a"}', values: 1x30}
      - {series: 'up{job="exonode", instance="far"}', values: 0x30}
      - {series: 'exonode_is_leader{job="exonode", instance="a"}', values: 1x30}
      - {series: 'exonode_standby_lag_seconds{job="exonode", instance="a"}', values: 60+60x15 0x15}
      - {series: 'exonode_members_dead_voters{job="exonode", instance="a"}', values: 0x15 2x15}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="ExonodeNodeDown"}', value: 1}]}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="ExonodeNodeDown"}', value: 1}
          - {labels: '{alertname="ExonodeDeadVoter"}', value: 1}
