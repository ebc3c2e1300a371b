# Alert rules for Prometheus. They expect the servers in a job named "daos", as
# 'dmg telemetry config' writes it. Each description names the command that helps.
groups:
- name: daos
  rules:
  - alert: DaosServerDown
    expr: up{job="daos"} == 0
    labels: {severity: critical}
    annotations:
      summary: "daos_server on {{ $labels.instance }} does not answer."
      description: "Check the machine, and start daos_server."
  # The findings of the management service, but for those that have an alert of their own below.
  - alert: DaosHealth
    expr: max by (job, kind, severity, pool, container, text, command) (daos_health_finding{severity!="notice", kind!~"rank_silent|rank_stopped|device_fault|target_failed|data_lost|pool_degraded|pool_full|rebuild_failed"})
    for: 10s
    annotations:
      summary: "{{ $labels.text }}"
      description: "{{ with $labels.command }}Run '{{ . }}'. {{ end }}'dmg system query' shows all findings."
  - alert: DaosEngineDown
    expr: daos_engine_up == 0
    labels: {severity: critical}
    annotations:
      summary: "Engine {{ $labels.engine }} (rank {{ $labels.rank }}) on {{ $labels.instance }} is stopped or does not answer."
      description: "'dmg system query -v' shows why. Start it with 'dmg system start'."
  - alert: DaosEngineNotServing
    expr: daos_engine_serving == 0 and daos_engine_up == 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "Rank {{ $labels.rank }} runs, but serves no I/O."
      description: "'dmg system query -v' shows whether it is excluded or cannot reach the management service."
  - alert: DaosEngineRestarted
    expr: increase(daos_engine_restarts_total[10m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "Rank {{ $labels.rank }} has ended unexpectedly and was restarted."
      description: "Its log names the cause. 'dmg support collect-log' collects the logs."
  - alert: DaosRankDown
    expr: max by (job, rank) (daos_rank_up) == 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "Rank {{ $labels.rank }} is not a working member of the system."
      description: "Start it with 'dmg system start --ranks={{ $labels.rank }}'."
  - alert: DaosManagementServiceDown
    expr: max by (job) (daos_mgmt_up) == 0
    for: 10s
    labels: {severity: critical}
    annotations:
      summary: "The management service does not answer, so no engine serves I/O."
      description: "Start its ranks with 'dmg system start'."
  - alert: DaosPoolDegraded
    expr: max by (job, pool) (daos_pool_degraded) == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "Pool {{ $labels.pool }} has less redundancy than it should."
      description: "'dmg pool query {{ $labels.pool }}' shows the missing ranks and the rebuild."
  - alert: DaosRebuildFailed
    expr: max by (job, pool) (daos_pool_rebuild_failed) == 1
    labels: {severity: critical}
    annotations:
      summary: "The rebuild of pool {{ $labels.pool }} has failed."
      description: "Fix the cause, and then run 'dmg pool rebuild start {{ $labels.pool }}'."
  - alert: DaosPoolNearlyFull
    expr: min by (job, pool, tier) (daos_target_free_bytes / (daos_target_size_bytes > 0)) < 0.1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "A target of pool {{ $labels.pool }} has only {{ $value | humanizePercentage }} of its {{ $labels.tier }} tier free."
      description: "Delete files, snapshots or containers, or enlarge the pool with 'dmg pool resize' or 'dmg pool extend'."
  - alert: DaosTargetFailed
    expr: daos_target_failed == 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "Target {{ $labels.target }} of rank {{ $labels.rank }} cannot open its part of pool {{ $labels.pool }}."
      description: "Run 'dmg system query', which tells a full or failed device from lost files, and names the remedy."
  - alert: DaosQuotaNearlyFull
    expr: max by (job, pool, type) (daos_quota_fullest_percent) >= 90
    labels: {severity: warning}
    annotations:
      summary: "A {{ $labels.type }} in pool {{ $labels.pool }} has used 90 % of its quota or more."
      description: "'dmg pool list-quotas {{ $labels.pool }}' shows which."
  - alert: DaosDeviceFault
    expr: daos_engine_device_fault == 1
    labels: {severity: critical}
    annotations:
      summary: "A device of rank {{ $labels.rank }} hangs or keeps failing."
      description: "To replace the device, run 'dmg system stop --ranks={{ $labels.rank }}'."
  - alert: DaosDeviceErrors
    expr: increase(daos_device_errors_total[10m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "A device of target {{ $labels.target }} of rank {{ $labels.rank }} has I/O errors."
      description: "'dmg storage query list-devices' names the devices. See the kernel's log."
  - alert: DaosChecksumErrors
    expr: sum by (job, rank) (increase(daos_checksum_errors_total[10m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "Rank {{ $labels.rank }} has found corrupt data."
      description: "It repairs the data from other copies. Check its devices."
  - alert: DaosDataLost
    expr: sum by (job, rank) (increase(daos_checksum_losses_total[1h])) > 0
    labels: {severity: critical}
    annotations:
      summary: "Rank {{ $labels.rank }} has found corrupt data without a good copy."
      description: "Its log names the objects. Run 'daos container check', and restore them from a backup."
