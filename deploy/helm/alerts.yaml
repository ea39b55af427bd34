# Generated from deploy/monitoring/alerts.yaml by `make generate`. Do not edit.
# Prometheus alert rules for one cluster. They expect a scrape job named exonode with each node's API
# address as a target. For another cluster, copy the file, and change the names of the group and the job.
# If Prometheus has no token, the labels destination and location have the value "(any)".
# docs/repair/TROUBLESHOOTING.md says what to do about each value of the label code.
#
# One cause raises one alert: a rule with "unless ... ALERTS" gives way to an earlier rule that says more.
groups:
  - name: exonode
    rules:
      - alert: ExonodeAllNodesDown
        expr: absent(up{job="exonode"} == 1)
        for: 1m
        labels: {severity: critical, code: quorum_lost}
        annotations:
          summary: No node answers scrapes.
          description: Start the nodes, or check the scrape job, which must be named exonode.

      - alert: ExonodeNoLeader
        expr: max by (job) (exonode_has_leader{job="exonode"}) == 0
        for: 1m
        labels: {severity: critical, code: no_leader}
        annotations:
          summary: No node knows a leader, so no event commits.
          description: Start a quorum of the voters. `exonode status` shows which are missing.

      - alert: ExonodeNodeDown
        expr: up{job="exonode"} == 0 and on (job) max by (job) (up{job="exonode"}) == 1 unless on (job) ALERTS{job="exonode", alertname="ExonodeNoLeader"}
        for: 2m
        labels: {severity: warning, code: node_down}
        annotations:
          summary: '{{ $labels.instance }} does not answer scrapes.'
          description: Start the node, or restore its connection. If it keeps restarting, check its log and its memory limit.

      - alert: ExonodeNodeCrashing # every node counts for all members; the range covers moments when none runs
        expr: max by (job, member) (max_over_time(exonode_member_crashes{job="exonode"}[10m])) >= 2
        labels: {severity: warning, code: node_crashing}
        annotations:
          summary: '{{ $labels.member }} has crashed or was killed at least {{ $value }} times within an hour.'
          description: Check its log. If that names no cause, check its memory limit, and whether its supervisor kills it.

      - alert: ExonodeNodeCutOff
        expr: exonode_raft_heartbeat_age_seconds{job="exonode"} > 10 unless on (job) ALERTS{job="exonode", alertname="ExonodeNoLeader"}
        for: 2m
        labels: {severity: warning, code: node_cut_off}
        annotations:
          summary: '{{ $labels.instance }} has not heard from a leader for {{ $value | humanizeDuration }}.'
          description: Check the network between the peer addresses. A new node must fetch the chain first.

      - alert: ExonodeDeadVoter # for a voter that is no longer a target
        expr: exonode_members_dead_voters{job="exonode"} > 0 and exonode_is_leader{job="exonode"} == 1 unless exonode_members_dead_voters{job="exonode"} <= on (job) group_left count by (job) (ALERTS{job="exonode", alertname=~"ExonodeNodeDown|ExonodeNodeCutOff"})
        for: 2m
        labels: {severity: warning, code: node_down}
        annotations:
          summary: The leader does not reach {{ $value }} of the voters.
          description: Start or replace them before another one fails. `exonode status` names them, and says if their disks must be kept.

      - alert: ExonodeLeaderFlapping
        expr: max by (job) (increase(exonode_leader_changes_total{job="exonode"}[15m])) > 5
        for: 5m
        labels: {severity: warning, code: leader_flapping}
        annotations:
          summary: The leader changed more than five times in 15 minutes.
          description: Check for slow disks, packet loss and overloaded hosts.

      - alert: ExonodeSlowCommits
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(exonode_raft_commit_seconds_bucket{job="exonode"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning, code: slow_commits}
        annotations:
          summary: One in 100 commits on {{ $labels.instance }} takes over {{ $value | humanizeDuration }}.
          description: Check the disks of the voters, and the network between them.

      - alert: ExonodeSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(exonode_raft_sync_seconds_bucket{job="exonode"}[5m]))) > 0.1
        for: 10m
        labels: {severity: warning, code: slow_disk}
        annotations:
          summary: One in 100 syncs on {{ $labels.instance }} takes over {{ $value | humanizeDuration }}.
          description: Move the data directory to a faster disk, or other work off this one.

      - alert: ExonodeDiskAlmostFull
        expr: exonode_disk_free_bytes{job="exonode"} < 512 * 1024 * 1024
        for: 1m
        labels: {severity: critical, code: disk_low}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left.'
          description: Make room now. A node stops when its disk is full.

      - alert: ExonodeDiskFilling
        expr: exonode_disk_full_seconds{job="exonode"} < 3 * 86400 unless on (job, instance) ALERTS{job="exonode", alertname="ExonodeDiskAlmostFull", alertstate="firing"}
        for: 1h
        labels: {severity: warning, code: disk_low}
        annotations:
          summary: The disk of {{ $labels.instance }} will be full in {{ $value | humanizeDuration }} at the current rate.
          description: Enlarge the disk. A node stops when its disk is full.

      - alert: ExonodeDiskLow
        expr: exonode_disk_free_bytes{job="exonode"} / exonode_disk_size_bytes{job="exonode"} < 0.15 unless on (job, instance) ALERTS{job="exonode", alertname=~"ExonodeDiskAlmostFull|ExonodeDiskFilling", alertstate="firing"}
        for: 10m
        labels: {severity: warning, code: disk_low}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left.'
          description: Enlarge the disk, let payloads expire, or move old entries to an archive.

      - alert: ExonodeCompressionFailing
        expr: exonode_compression_failing{job="exonode"} == 1
        for: 30m
        labels: {severity: warning, code: compression_failing}
        annotations:
          summary: '{{ $labels.instance }} can''t compress its entries, or erase payloads from compressed ones.'
          description: Check its disk. `exonode status` shows the cause.

      - alert: ExonodeArchiveUnavailable
        expr: max by (job) (exonode_archive_problem{job="exonode", kind="unavailable"}) == 1
        for: 15m
        labels: {severity: warning, code: archive_unavailable}
        annotations:
          summary: The archive is unavailable, so the disks fill faster, and old entries may be unreadable.
          description: Check the bucket, its free space and the nodes' credentials. `exonode status` shows the error.

      - alert: ExonodeArchiveDamaged
        expr: max by (job) (exonode_archive_problem{job="exonode", kind="object"}) == 1
        for: 5m
        labels: {severity: critical, code: archive_object}
        annotations:
          summary: An object in the archive is missing or changed, so eviction has stopped.
          description: Keep every node's disk, which may have the last copy. `exonode status` names the entries, and how to refill the archive.

      - alert: ExonodeArchiveShared
        expr: max by (job) (exonode_archive_problem{job="exonode", kind="history"}) == 1
        labels: {severity: critical, code: archive_history}
        annotations:
          summary: Another history of the chain uses the archive, so archiving, erasure and eviction have stopped.
          description: Keep every node's disk. Stop the copy of the cluster, and run `exonode cluster take-archive` on the real one.

      - alert: ExonodeArchiveErasureBlocked
        expr: max by (job) (exonode_archive_problem{job="exonode", kind="erasure"}) == 1
        for: 1h
        labels: {severity: warning, code: archive_erasure}
        annotations:
          summary: Redacted or expired payloads are still in the archive.
          description: Allow the nodes to delete objects and their old versions. `exonode status` says what prevents it.

      - alert: ExonodeArchiveNotOwned
        expr: max by (job) (exonode_archive_problem{job="exonode", kind="owner"}) == 1
        for: 15m
        labels: {severity: warning, code: archive_owner}
        annotations:
          summary: The archive belongs to another epoch, so nothing is archived or erased there.
          description: Hand the archive over to this cluster, or use another location.

      - alert: ExonodeJoinImpossible
        expr: max by (job) (exonode_join_impossible{job="exonode"}) == 1
        labels: {severity: warning, code: join_impossible}
        annotations:
          summary: Entries are recorded as lost, so no node can join, and no backup can be made.
          description: Keep every node's disk, and move to a new cluster. `exonode status` has the commands.

      - alert: ExonodeForked
        expr: exonode_forked{job="exonode"} == 1
        labels: {severity: critical, code: forked}
        annotations:
          summary: The chain of {{ $labels.instance }} has forked, so the node has stopped serving.
          description: Keep its data directory, which is evidence and may hold the only copy of events. Let the machine join as a new node.

      - alert: ExonodeNodeBarred
        expr: exonode_barred{job="exonode"} == 1
        for: 2m
        labels: {severity: critical, code: disk_reverted}
        annotations:
          summary: The disk of {{ $labels.instance }} seems to have gone back to an earlier state, so the node has stopped serving.
          description: It went back to a snapshot, or is a copy. `exonode status` says how the node can join again.

      - alert: ExonodePeerRefused
        expr: max by (job) (exonode_refused_peers{job="exonode"}) > 0
        for: 2m
        labels: {severity: warning, code: clone_refused}
        annotations:
          summary: The nodes refuse a process that has a member's identity.
          description: It runs on a copy of a disk, or on one that went back to a snapshot. `exonode status` names its address.

      - alert: ExonodeNodeCopied
        expr: exonode_node_copies{job="exonode"} > 0
        labels: {severity: critical, code: copy_running}
        annotations:
          summary: '{{ $labels.instance }} has found two hosts with the same identity.'
          description: One runs on a copy of a data directory. `exonode status` names both hosts. Let the second one join as a new node.

      # These three rules compare the whole job with its past, so they also work if all nodes get new addresses.
      - alert: ExonodeLedgerReplaced
        expr: max by (job) (exonode_chain_start_time_seconds{job="exonode"}) > min by (job) (min_over_time(exonode_chain_start_time_seconds{job="exonode"}[7d]))
        labels: {severity: critical, code: ledger_replaced}
        annotations:
          summary: A new ledger has replaced the one that the cluster had within the last week.
          description: Stop all nodes. Start them with a disk that has the earlier ledger, or restore a backup.

      - alert: ExonodeEntriesLost # ignores nodes without a leader, which may still be fetching the chain
        expr: max by (job) (exonode_chain_entries{job="exonode"} unless exonode_has_leader{job="exonode"} == 0) < max by (job) (max_over_time(exonode_chain_entries{job="exonode"}[1d]))
        for: 2m
        labels: {severity: critical, code: chain_shrunk}
        annotations:
          summary: The chain has {{ $value }} entries, fewer than it had within the last day.
          description: Unless you have restored a backup or recovered the cluster, stop all nodes, and find the disks with the longer chain.

      - alert: ExonodeBackupOverdue # for daily backups; change both times together. Nodes forget backups when they restart.
        expr: time() - max by (job) (max_over_time(exonode_backup_time_seconds{job="exonode"}[26h])) > 26 * 3600
        for: 30m
        labels: {severity: warning, code: backup_overdue}
        annotations:
          summary: No backup was completed in the last 26 hours.
          description: Run `exonode backup`, and check the job that should run it.

      # A node that is cut off has old reports. So the next four alerts ask the leader.
      - alert: ExonodeBackupStopped
        expr: max by (job, location) (exonode_backup_overdue{job="exonode"} and on (job, instance) exonode_is_leader{job="exonode"} == 1) > 0
        for: 1m
        labels: {severity: warning, code: backup_overdue}
        annotations:
          summary: The backup in {{ $labels.location }} has missed five intervals.
          description: Run `exonode status`, which names the location. Start `exonode backup follow` again, or read its log. If you have stopped it for good, run `exonode backup unfollow`.

      - alert: ExonodeBackupUnrestorable
        expr: max by (job, location) (exonode_backup_unrestorable{job="exonode"} and on (job, instance) exonode_is_leader{job="exonode"} == 1) > 0
        for: 1m
        labels: {severity: warning, code: backup_unrestorable}
        annotations:
          summary: The backup in {{ $labels.location }} can't be restored.
          description: The writer begins a new series by itself. `exonode status` names the damage, and anything that holds up the writer.

      - alert: ExonodeBackupVanished
        expr: max by (job, location) (exonode_backup_vanished{job="exonode"} and on (job, instance) exonode_is_leader{job="exonode"} == 1) > 0
        for: 1m
        labels: {severity: warning, code: backup_at_risk}
        annotations:
          summary: All earlier backups have vanished from {{ $labels.location }}.
          description: Run `exonode status`. Check that the share is mounted, and find out who has deleted them.

      - alert: ExonodeBackupOtherLedger
        expr: max by (job, location) (exonode_backup_other_ledger{job="exonode"} and on (job, instance) exonode_is_leader{job="exonode"} == 1) > 0
        for: 1m
        labels: {severity: warning, code: backup_other_ledger}
        annotations:
          summary: The backup in {{ $labels.location }} has met two ledgers.
          description: Run `exonode status`. The cluster may have begun again with empty disks, so delete no backup.

      - alert: ExonodeBackupNotDeleted
        expr: max by (job, location) (exonode_backup_overdue_series{job="exonode"} and on (job, instance) exonode_is_leader{job="exonode"} == 1) > 0
        for: 1m
        labels: {severity: warning, code: backup_not_deleted}
        annotations:
          summary: A series in {{ $labels.location }} is overdue for deletion, and may have erased payloads.
          description: Run `exonode status`, which says why, and what to do.

      - alert: ExonodeStandbyBehind # if a node is down, but no voter, that is the standby
        expr: max by (job) (exonode_standby_lag_seconds{job="exonode"}) > 5 unless on (job) (ALERTS{job="exonode", alertname="ExonodeNodeDown"} unless on (job) exonode_members_dead_voters{job="exonode"} > 0)
        for: 2m
        labels: {severity: warning, code: standby_behind}
        annotations:
          summary: A standby lacks more than five seconds of events.
          description: Run `exonode status`. Start the standby, or check its link, disk and memory.

      - alert: ExonodeUnrepairedDamage
        expr: exonode_unrepaired_entries{job="exonode"} > 0
        for: 5m
        labels: {severity: critical, code: damaged_entries}
        annotations:
          summary: No peer has supplied {{ $value }} of the damaged entries of {{ $labels.instance }}.
          description: Start the other nodes. If no node has an intact copy, restore a backup.

      - alert: ExonodeRepaired # uses the time, since a repair may restart the node and reset its counter
        expr: exonode_repair_time_seconds{job="exonode"} != 0 and time() - exonode_repair_time_seconds{job="exonode"} < 86400
        labels: {severity: warning, code: files_repaired}
        annotations:
          summary: '{{ $labels.instance }} repaired damaged files in the last day.'
          description: Check its disk. `exonode list --workspace system --kind cluster.repair` says what was damaged.

      - alert: ExonodeScrubOverdue # raise the limit if --scrub-interval is longer than a week
        expr: time() - (exonode_scrub_completed_time_seconds{job="exonode"} != 0 or process_start_time_seconds{job="exonode"} and exonode_scrub_completed_time_seconds{job="exonode"} == 0) > 9 * 86400
        for: 1h
        labels: {severity: warning, code: scrub_overdue}
        annotations:
          summary: '{{ $labels.instance }} has not finished checking its files for {{ $value | humanizeDuration }}.'
          description: Run `exonode cluster scrub`, and check the node's log.

      - alert: ExonodeClockOffset
        expr: abs(exonode_clock_ahead_seconds{job="exonode"}) >= 1
        for: 2m
        labels: {severity: warning, code: clock_skew}
        annotations:
          summary: The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}.
          description: Set up time synchronisation. A node that is 10 s off does not lead.

      - alert: ExonodeRunningOut # an operator has an hour to carry out an approved operation
        expr: max by (job, what, level) (exonode_running_out{job="exonode", what!="operation"} or min_over_time(exonode_running_out{job="exonode", what="operation"}[1h])) > 0
        for: 2m
        labels: {severity: '{{ if eq $labels.level "warning" }}critical{{ else }}warning{{ end }}', code: running_out}
        annotations:
          summary: 'Something runs out, or has run out: {{ $labels.what }} ({{ $value }}).'
          description: '`exonode status` names each item, with its date or remaining amount, and its remedy.'

      - alert: ExonodeEventsUndelivered # a few waits are normal near --workspace-rate; a refusal never is
        expr: max by (job, outcome) (exonode_undelivered_recent{job="exonode", outcome="refused"} > 0 or exonode_undelivered_recent{job="exonode", outcome="slowed"} >= 100)
        labels: {severity: warning, code: 'events_{{ $labels.outcome }}'}
        annotations:
          summary: The cluster has {{ $labels.outcome }} {{ $value }} events or requests of known senders.
          description: '`exonode status` names each sender, the reason and the remedy.'

      - alert: ExonodeCheckpointsBlocked
        expr: max by (job) (exonode_checkpoint_blocked{job="exonode"}) == 1 unless on (job) ALERTS{job="exonode", alertname="ExonodeNoLeader"}
        for: 2m
        labels: {severity: critical, code: finality_stalled}
        annotations:
          summary: No newer checkpoint becomes final.
          description: '`exonode status` says which voter does not cosign, and why.'

      - alert: ExonodeForwardingLag
        expr: max by (destination) (exonode_forward_lag_seconds{job="exonode"}) > 300
        for: 5m
        labels: {severity: warning, code: forward_lagging}
        annotations:
          summary: Destination {{ $labels.destination }} is more than five minutes behind.
          description: '`exonode status` shows the destination and its last failure. The leader keeps trying, and skips no entry.'

      - alert: ExonodeForwardingOmitsPayloads
        expr: sum by (destination) (increase(exonode_forward_shortened_total{job="exonode"}[1h])) > 0
        labels: {severity: warning, code: forward_too_large}
        annotations:
          summary: Destination {{ $labels.destination }} got entries without their payload, since they exceed its max-size.
          description: Raise the receiver's limit, then max-size. `exonode status` names the destination, and the size that fits.

      - alert: ExonodeForwardingSkipsEntries
        expr: sum by (destination) (increase(exonode_forward_skipped_total{job="exonode"}[1h])) > 0
        labels: {severity: warning, code: forward_skipped}
        annotations:
          summary: Destination {{ $labels.destination }} refused entries for their content or size.
          description: The leader skipped them, and its log lists them. `exonode status` shows the destination and its last answer.

      - alert: ExonodeForwardingWithholdsEntries
        expr: max by (destination) (increase(exonode_forward_undecided_withheld_total{job="exonode"}[1h])) > 0
        labels: {severity: warning, code: forward_undecided}
        annotations:
          summary: Destination {{ $labels.destination }} didn't get entries that its filter can't decide.
          description: '`exonode status` names the last of them. If the destination should get such entries, change its filter.'

      - alert: ExonodeFinalityLag
        expr: exonode_checkpoint_final_size{job="exonode"} < exonode_chain_entries{job="exonode"} offset 5m unless on (job) ALERTS{job="exonode", alertname=~"ExonodeNoLeader|ExonodeCheckpointsBlocked"}
        for: 5m
        labels: {severity: warning, code: finality_stalled}
        annotations:
          summary: '{{ $labels.instance }} has entries that are not final after five minutes.'
          description: '`exonode status` says which voter does not cosign, and why.'

      - alert: ExonodeSnapshotsFailing
        expr: increase(exonode_snapshot_failures_total{job="exonode"}[15m]) > 0
        labels: {severity: warning, code: snapshot_failing}
        annotations:
          summary: '{{ $labels.instance }} failed to take a snapshot, so its log grows and keeps redacted payloads.'
          description: Check the disk with the data directory.

      - alert: ExonodeMixedBuilds
        expr: count by (job) (count by (job, version, build) (exonode_build_info{job="exonode"})) > 1
        for: 6h
        labels: {severity: warning, code: mixed_builds}
        annotations:
          summary: The nodes have run different builds for six hours.
          description: Finish the upgrade, or roll it back.
