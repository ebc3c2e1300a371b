# For "promtool test rules": the alerts that the real system of test_status_page.sh does not raise.
rule_files: [alerts.yml]
tests:
- name: a healthy system, whose pool has no bulk tier
  interval: 1m
  input_series:
  - {series: 'daos_target_size_bytes{pool="p",tier="nvme"}', values: 0x5}
  - {series: 'daos_target_free_bytes{pool="p",tier="nvme"}', values: 0x5}
  - {series: 'daos_checksum_errors_total{rank="0"}', values: 7x5}
  - {series: 'daos_quota_fullest_percent{pool="p",type="user"}', values: 89x5}
  - {series: 'daos_health_finding{kind="targets_unused",severity="notice"}', values: 1x5}
  - {series: 'daos_mgmt_up{instance="a"}', values: 1x5}
  - {series: 'daos_mgmt_up{instance="b"}', values: 0x5}
  promql_expr_test:
  - {expr: ALERTS, eval_time: 5m, exp_samples: []}
- name: a system with every fault
  interval: 1m
  input_series:
  - {series: 'daos_engine_up{rank="0"}', values: 1x5}
  - {series: 'daos_engine_serving{rank="0"}', values: 0x5}
  - {series: 'daos_engine_restarts_total{rank="0"}', values: 0 1x4}
  - {series: 'daos_engine_device_fault{rank="0"}', values: 1x5}
  - {series: 'daos_rank_up{rank="0",instance="a"}', values: 0x5}
  - {series: 'daos_rank_up{rank="0",instance="b"}', values: 0x5}
  - {series: 'daos_health_finding{kind="certificate_ends",severity="warning",instance="a"}', values: 1x5}
  - {series: 'daos_health_finding{kind="certificate_ends",severity="warning",instance="b"}', values: 1x5}
  - {series: 'daos_health_finding{kind="pool_degraded",severity="warning"}', values: 1x5}
  - {series: daos_mgmt_up, values: 0x5}
  - {series: 'daos_pool_degraded{pool="p"}', values: 1x5}
  - {series: 'daos_pool_rebuild_failed{pool="p"}', values: 1x5}
  - {series: 'daos_target_size_bytes{pool="p",tier="scm"}', values: 100x5}
  - {series: 'daos_target_free_bytes{pool="p",tier="scm"}', values: 9x5}
  - {series: 'daos_target_failed{pool="p"}', values: 1x5}
  - {series: 'daos_quota_fullest_percent{pool="p",type="user"}', values: 90x5}
  - {series: 'daos_device_errors_total{rank="0"}', values: 0 1x4}
  - {series: 'daos_checksum_errors_total{rank="0"}', values: 0 1x4}
  - {series: 'daos_checksum_losses_total{rank="0"}', values: 0 1x4}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples: [{labels: "{}", value: 14}]
