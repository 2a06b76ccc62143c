# promtool test rules deploy/prometheus/alerts.test.yml
rule_files: [coolbeans.rules.yml]
evaluation_interval: 30s
tests:
  - name: a healthy cluster is silent
    interval: 30s
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x100' }
      - { series: 'coolbeans_serving{job="c",instance="n2"}', values: '0x100' }
      - { series: 'coolbeans_failures_survived{job="c",instance="n1"}', values: '1x100' }
      - { series: 'coolbeans_member_counts{job="c",instance="n1",member="n1"}', values: '1x100' }
      - { series: 'coolbeans_member_counts{job="c",instance="n1",member="n2"}', values: '1x100' }
      - { series: 'coolbeans_member_counts{job="c",instance="n1",member="n3"}', values: '1x100' }
      - { series: 'up{job="c",instance="n1"}', values: '1x100' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="mail"}', values: '60x100' }
      - { series: 'coolbeans_other_tubes_longest_wait_seconds{job="c",instance="n1"}', values: '0x100' }
      - { series: 'coolbeans_elections_total{job="c",instance="n1"}', values: '1x70 2x30' }
      - { series: 'coolbeans_log_write_duration_seconds_sum{job="c",instance="n1"}', values: '0+1x100' }
      - { series: 'coolbeans_log_write_duration_seconds_count{job="c",instance="n1"}', values: '0+1000x100' }
      - { series: 'coolbeans_memory_bytes{job="c",instance="n1"}', values: '10x100' }
      - { series: 'coolbeans_memory_limit_bytes{job="c",instance="n1"}', values: '100x100' }
      - { series: 'coolbeans_certificate_expiry_timestamp_seconds{job="c",instance="p1"}', values: '2678400x100' }
      - { series: 'coolbeans_proxy_attached{job="c",instance="p1"}', values: '1x100' }
      - { series: 'coolbeans_proxy_puts_refused_total{job="c",instance="p1"}', values: '0x100' }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 40m, exp_samples: [] }
  - name: the jobs fill their share of the memory
    interval: 30s
    input_series:
      - { series: 'coolbeans_memory_budget_bytes{job="c",instance="n1"}', values: '100x100' }
      - { series: 'coolbeans_memory_free_bytes{job="c",instance="n1"}', values: '10x100' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="CoolbeansMemoryGetsFull"}', value: 1 }
  - name: one member is gone, then the leader too
    interval: 30s
    input_series:
      - { series: 'up{job="c",instance="n3"}', values: '1x4 0x100' }
      - { series: 'coolbeans_node_info{job="c",instance="n1"}', values: '1x100' }
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x20 0x80' }
      - { series: 'coolbeans_failures_survived{job="c",instance="n1"}', values: '1x4 0x16 _x80' }
      - { series: 'coolbeans_member_counts{job="c",instance="n1",member="n1"}', values: '1x20 _x80' }
      - { series: 'coolbeans_member_counts{job="c",instance="n1",member="n2"}', values: '1x20 _x80' }
      - { series: 'coolbeans_member_counts{job="c",instance="n1",member="n3"}', values: '1x4 0x16 _x80' }
    promql_expr_test:
      - expr: count(ALERTS{alertname="CoolbeansNoFailureLeft",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ value: 1 }]
      - expr: count(ALERTS{alertname="CoolbeansNodeDown",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ value: 1 }]
      - expr: count(ALERTS{alertname="CoolbeansMemberDoesNotCount",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ value: 1 }]
      - expr: count(ALERTS{alertname="CoolbeansNoLeader",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ value: 1 }]
  - name: disks, jobs and laggards
    interval: 30s
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x200' }
      - { series: 'coolbeans_disk_free_bytes{job="c",instance="n1"}', values: '300x200' }
      - { series: 'coolbeans_disk_reserve_bytes{job="c",instance="n1"}', values: '256x200' }
      - { series: 'coolbeans_puts_blocked{job="c",instance="n1"}', values: '1x200' }
      - { series: 'coolbeans_clients_refused{job="c",instance="n1"}', values: '1x200' }
      - { series: 'coolbeans_limit_reached_total{job="c",instance="n1",limit="watches"}', values: '0+1x200' }
      - { series: 'coolbeans_limit_reached_total{job="c",instance="n2",limit="watches"}', values: '0+1x200' }
      - { series: 'coolbeans_limit_reached_total{job="c",instance="n1",limit="results"}', values: '0+1x200' }
      - { series: 'coolbeans_commit_index{job="c",instance="n1"}', values: '50000x200' }
      - { series: 'coolbeans_applied_index{job="c",instance="n1"}', values: '50000x200' }
      - { series: 'coolbeans_applied_index{job="c",instance="n2"}', values: '100x200' }
      - { series: 'coolbeans_tube_own_jobs_failed{job="c",instance="n1",tube="mail"}', values: '3x200' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="mail",state="ready"}', values: '500x200' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n1",tube="mail"}', values: '0x200' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="CoolbeansDiskGetsFull"}', value: 1 }
          - { labels: '{alertname="CoolbeansPutsRefused"}', value: 1 }
          - { labels: '{alertname="CoolbeansClientsRefused"}', value: 2 }
          - { labels: '{alertname="CoolbeansLag"}', value: 1 }
          - { labels: '{alertname="CoolbeansJobsBuried"}', value: 1 }
          - { labels: '{alertname="CoolbeansTubeNeverEmpty"}', value: 1 }
  - name: old jobs, strained hosts and proxies
    interval: 30s
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x100' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="mail"}', values: '0+30x100' }
      - { series: 'coolbeans_other_tubes_longest_wait_seconds{job="c",instance="n1"}', values: '0+30x100' }
      - { series: 'coolbeans_elections_total{job="c",instance="n1"}', values: '0+1x100' }
      - { series: 'coolbeans_log_write_duration_seconds_sum{job="c",instance="n1"}', values: '0+50x100' }
      - { series: 'coolbeans_log_write_duration_seconds_count{job="c",instance="n1"}', values: '0+1000x100' }
      - { series: 'coolbeans_memory_bytes{job="c",instance="n1"}', values: '90x100' }
      - { series: 'coolbeans_memory_limit_bytes{job="c",instance="n1"}', values: '100x100' }
      - { series: 'coolbeans_certificate_expiry_timestamp_seconds{job="c",instance="p1"}', values: '2505600x100' }
      - { series: 'coolbeans_proxy_attached{job="c",instance="p1"}', values: '0x100' }
      - { series: 'coolbeans_proxy_puts_refused_total{job="c",instance="p1"}', values: '0+1x100' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CoolbeansJobTooOld"}', value: 2 }
          - { labels: '{alertname="CoolbeansLeaderChangesOften"}', value: 1 }
          - { labels: '{alertname="CoolbeansDiskSlow"}', value: 1 }
          - { labels: '{alertname="CoolbeansMemoryGetsFull"}', value: 1 }
          - { labels: '{alertname="CoolbeansCertificateExpires"}', value: 1 }
          - { labels: '{alertname="CoolbeansProxyCutOff"}', value: 1 }
          - { labels: '{alertname="CoolbeansPutsFail"}', value: 1 }
  - name: puts that fail at a put-rate raise no alert, but those that the cluster refuses do
    interval: 1m
    input_series:
      - { series: 'coolbeans_proxy_commands_total{job="c",instance="p1",command="put",answer="OUT_OF_MEMORY"}', values: '0+9x20' }
      - { series: 'coolbeans_proxy_puts_refused_total{job="c",instance="p1"}', values: '0x10 1x10' }
    promql_expr_test:
      - expr: count(ALERTS{alertname="CoolbeansPutsFail"})
        eval_time: 9m
        exp_samples: []
      - expr: count(ALERTS{alertname="CoolbeansPutsFail",alertstate="firing"})
        eval_time: 13m
        exp_samples:
          - { labels: '{}', value: 1 }
  - name: no node is left to say that none serves
    interval: 30s
    input_series:
      - { series: 'up{job="c",instance="n1"}', values: '1x4 0x100' }
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x4 stale' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CoolbeansNoLeader"}', value: 1 }
          - { labels: '{alertname="CoolbeansNodeDown"}', value: 1 }
  - name: a new backlog alerts once, after half an hour
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x60' }
      - { series: 'coolbeans_serving{job="c",instance="n2"}', values: '0x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="mail",state="ready"}', values: '500x60' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n1",tube="mail"}', values: '0x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n2",tube="mail",state="ready"}', values: '500x60' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n2",tube="mail"}', values: '0x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - { labels: '{alertname="CoolbeansTubeNeverEmpty"}', value: 1 }
  - name: a throttled tube is not stuck, until its workers stop
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x120' }
      - { series: 'coolbeans_serving{job="c",instance="n2"}', values: '0x120' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="mail",state="ready"}', values: '500x120' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n1",tube="mail"}', values: '0x120' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="mail"}', values: '9000x120' }
      - { series: 'coolbeans_tube_throttled{job="c",instance="n1",tube="mail",reason="rate"}', values: '1x35 0x85' }
      - { series: 'coolbeans_tube_throttled{job="c",instance="n1",tube="mail",reason="concurrency"}', values: '0x35 1 0 0 1 0 0 1 0 0 1 0x74' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 48m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="CoolbeansJobTooOld"}', value: 1 }
          - { labels: '{alertname="CoolbeansTubeNeverEmpty"}', value: 1 }
  - name: a group that stays blocked is reported, and not as a lack of workers
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x60' }
      - { series: 'coolbeans_serving{job="c",instance="n2"}', values: '0x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="ledger",state="ready"}', values: '500x60' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n1",tube="ledger"}', values: '0x60' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="ledger"}', values: '0+60x60' }
      - { series: 'coolbeans_tube_throttled{job="c",instance="n1",tube="ledger",reason="group"}', values: '1x60' }
      - { series: 'coolbeans_tube_group_blocked_seconds{job="c",instance="n1",tube="ledger"}', values: '0+60x40 0x20' }
      - { series: 'coolbeans_other_tubes_group_blocked_seconds{job="c",instance="n1"}', values: '0+60x40 0x20' }
      - { series: 'coolbeans_tube_group_blocked_seconds{job="c",instance="n1",tube="retries"}', values: '120x60' }
      - { series: 'coolbeans_tube_group_blocked_seconds{job="c",instance="n2",tube="stale"}', values: '9000x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="CoolbeansGroupBlocked"}', value: 2 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: []
  - name: no other throttle hides a stuck tube
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x120' }
      - { series: 'coolbeans_serving{job="c",instance="n2"}', values: '0x120' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="mail",state="ready"}', values: '500x120' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n1",tube="mail"}', values: '0x120' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="mail"}', values: '9000x120' }
      - { series: 'coolbeans_tube_throttled{job="c",instance="n1",tube="mail",reason="expire"}', values: '1x120' }
      - { series: 'coolbeans_tube_throttled{job="c",instance="n1",tube="other",reason="rate"}', values: '1x120' }
      - { series: 'coolbeans_tube_throttled{job="c",instance="n2",tube="mail",reason="rate"}', values: '1x120' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="CoolbeansJobTooOld"}', value: 1 }
          - { labels: '{alertname="CoolbeansTubeNeverEmpty"}', value: 1 }
  - name: a follower's stale jobs are ignored
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x60' }
      - { series: 'coolbeans_serving{job="c",instance="n2"}', values: '0x60' }
      - { series: 'coolbeans_tube_own_jobs_failed{job="c",instance="n2",tube="mail"}', values: '1x60' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n2",tube="mail"}', values: '9000x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: an election does not resolve the alert for a member
    interval: 1m
    input_series:
      - { series: 'coolbeans_member_counts{job="c",instance="n1",member="n3"}', values: '0x9 stale' }
      - { series: 'coolbeans_member_counts{job="c",instance="n2",member="n3"}', values: '_x11 0x9' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="CoolbeansMemberDoesNotCount"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 13m
        exp_samples:
          - { labels: '{alertname="CoolbeansMemberDoesNotCount"}', value: 1 }
  - name: buried jobs in a small tube
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x60' }
      - { series: 'coolbeans_serving{job="c",instance="n2"}', values: '0x60' }
      - { series: 'coolbeans_other_tubes_own_jobs_failed{job="c",instance="n1"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="CoolbeansJobsBuried"}', value: 1 }
  - name: blocked puts and an unhealthy node are separate alerts
    interval: 1m
    input_series:
      - { series: 'coolbeans_puts_refused{job="c",instance="n1"}', values: '0x30' }
      - { series: 'coolbeans_puts_blocked{job="c",instance="n1"}', values: '1x9 0x20' }
      - { series: 'coolbeans_ready{job="c",instance="n1"}', values: '1x9 0x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="CoolbeansPutsRefused"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="CoolbeansNodeNotReady"}', value: 1 }
  - name: a certificate with a lifetime of one hour
    interval: 1m
    input_series:
      - { series: 'coolbeans_certificate_expiry_timestamp_seconds{job="c",instance="n1"}', values: '3600x70' }
      - { series: 'coolbeans_certificate_renewal_timestamp_seconds{job="c",instance="n1"}', values: '2700x70' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 44m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 46m
        exp_samples:
          - { labels: '{alertname="CoolbeansCertificateExpires"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 61m
        exp_samples:
          - { labels: '{alertname="CoolbeansCertificateExpires"}', value: 1 }
          - { labels: '{alertname="CoolbeansCertificateExpired"}', value: 1 }
  - name: forgotten and unordered puts raise an alert only while their count rises
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x40' }
      - { series: 'coolbeans_policy_actions_total{job="c",instance="n1",pattern="a",action="forgotten"}', values: '1+5x9 46x30' }
      - { series: 'coolbeans_policy_actions_total{job="c",instance="n1",pattern="b",action="resend"}', values: '1+5x40' }
      - { series: 'coolbeans_policy_actions_total{job="c",instance="n1",pattern="b",action="group_missing"}', values: '1+5x40' }
      - { series: 'coolbeans_policy_actions_total{job="c",instance="n1",pattern="o",action="unordered"}', values: '0x2 1x37' }
    promql_expr_test:
      - expr: count by (alertname, pattern) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="CoolbeansPutsForgotten",pattern="a"}', value: 1 }
          - { labels: '{alertname="CoolbeansPutsUnordered",pattern="o"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: only the namespace whose cap refuses puts raises an alert, and it ends
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x30' }
      - { series: 'coolbeans_namespace_puts_refused_total{job="c",instance="n1",ns="blog"}', values: '0 0 7x28' }
      - { series: 'coolbeans_namespace_puts_refused_total{job="c",instance="n1",ns="shop"}', values: '3x30' }
    promql_expr_test:
      - expr: count by (alertname, ns) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="CoolbeansNamespaceFull",ns="blog"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: schedules raise alerts after an outage and while they are blocked, but not for a single skip
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x90' }
      - { series: 'coolbeans_schedule_events_total{job="c",instance="n1",event="missed"}', values: '2x9 _x40 7x40' }
      - { series: 'coolbeans_schedule_behind{job="c",instance="n1",schedule="a",event="refused"}', values: '1x60 stale' }
      - { series: 'coolbeans_schedule_behind{job="c",instance="n1",schedule="b",event="skipped"}', values: '_x50 1x6 stale' }
      - { series: 'coolbeans_schedule_clocks_disagree{job="c",instance="n1"}', values: '1x60 0x29' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - { labels: '{alertname="CoolbeansScheduleBlocked"}', value: 1 }
          - { labels: '{alertname="CoolbeansScheduledRunsDelayed"}', value: 1 }
          - { labels: '{alertname="CoolbeansScheduleClocksDisagree"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []

  - name: hung workers under concurrency fire an alert, although the tube is throttled
    interval: 30s
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x60' }
      - { series: 'coolbeans_serving{job="c",instance="n2"}', values: '0x60' }
      - { series: 'coolbeans_tube_throttled{job="c",instance="n1",tube="pay",reason="concurrency"}', values: '1x60' }
      - { series: 'coolbeans_tube_trouble{job="c",instance="n1",tube="pay",symptom="stalled"}', values: '_x3 1x40 stale' }
      - { series: 'coolbeans_tube_warning{job="c",instance="n1",tube="pay",reason="stopped"}', values: '_x33 1x10 stale' }
      - { series: 'coolbeans_tube_warning{job="c",instance="n2",tube="stale",reason="stopped"}', values: '1x60' }
      - { series: 'coolbeans_other_tubes_warnings{job="c",instance="n1",reason="stopped"}', values: '0x56 3x3' }
    alert_rule_test:
      - { eval_time: 16m, alertname: CoolbeansTubeStuck }
      - eval_time: 17m
        alertname: CoolbeansTubeStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: c, tube: pay, reason: stopped }
            exp_annotations:
              summary: "pay has work, but has finished no job for 15 minutes"
              description: &stuck "'coolbeans doctor --tubes' shows the cause and the next step."
              runbook: operations/troubleshooting.md#jobs-wait
      - { eval_time: 20m, alertname: CoolbeansJobsExpiring }
      - { eval_time: 26m, alertname: CoolbeansTubeStuck }
      - eval_time: 29m
        alertname: CoolbeansTubeStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: c, reason: stopped }
            exp_annotations:
              summary: "One of the smaller tubes has work, but has finished no job for 15 minutes"
              description: *stuck
              runbook: operations/troubleshooting.md#jobs-wait

  - name: each reason for a warning has its own alert and text, so that a lasting one hides no other
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x20' }
      - { series: 'coolbeans_tube_warning{job="c",instance="n1",tube="pay",reason="full"}', values: '1x20' }
      - { series: 'coolbeans_tube_warning{job="c",instance="n1",tube="pay",reason="looping"}', values: '1x20' }
      - { series: 'coolbeans_tube_warning{job="c",instance="n1",tube="pay",reason="stopped"}', values: '1x20' }
      - { series: 'coolbeans_tube_warning{job="c",instance="n1",tube="pay",reason="failed"}', values: '_x10 1x10' }
      - { series: 'coolbeans_tube_warning{job="c",instance="n1",tube="mail",reason="failed"}', values: '1x20' }
      - { series: 'coolbeans_other_tubes_warnings{job="c",instance="n1",reason="no_workers"}', values: '2x20' }
      - { series: 'coolbeans_other_tubes_warnings{job="c",instance="n1",reason="failed"}', values: '0x20' }
      - { series: 'coolbeans_schedule_failed{job="c",instance="n1",schedule="dump"}', values: '_x10 1x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="CoolbeansTubeStuck"}', value: 4 }
          - { labels: '{alertname="CoolbeansJobsFailed"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="CoolbeansTubeStuck"}', value: 4 }
          - { labels: '{alertname="CoolbeansJobsFailed"}', value: 2 }
          - { labels: '{alertname="CoolbeansScheduledJobFailed"}', value: 1 }
    alert_rule_test:
      - eval_time: 5m
        alertname: CoolbeansTubeStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: c, tube: pay, reason: full }
            exp_annotations: { summary: "pay is full, and refuses puts", description: *stuck, runbook: &waits "operations/troubleshooting.md#jobs-wait" }
          - exp_labels: { severity: warning, job: c, tube: pay, reason: looping }
            exp_annotations: { summary: "pay has a job that fails again and again", description: *stuck, runbook: *waits }
          - exp_labels: { severity: warning, job: c, tube: pay, reason: stopped }
            exp_annotations: { summary: "pay has work, but has finished no job for 15 minutes", description: *stuck, runbook: *waits }
          - exp_labels: { severity: warning, job: c, reason: no_workers }
            exp_annotations: { summary: "One of the smaller tubes has had no workers for 15 minutes", description: *stuck, runbook: *waits }

  - name: max-wait replaces the alerts on age and size, and dead letters count only under their origin
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="nightly",state="ready"}', values: '500x60' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n1",tube="nightly"}', values: '0x60' }
      - { series: 'coolbeans_tube_oldest_ready_job_age_seconds{job="c",instance="n1",tube="nightly"}', values: '9000x60' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="nightly"}', values: '9000x60' }
      - { series: 'coolbeans_tube_max_wait_seconds{job="c",instance="n1",tube="nightly"}', values: '90000x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="dead",state="ready"}', values: '500x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="dead",state="buried"}', values: '0x60' }
      - { series: 'coolbeans_tube_jobs_failed{job="c",instance="n1",tube="dead"}', values: '500x60' }
      - { series: 'coolbeans_tube_own_jobs_failed{job="c",instance="n1",tube="dead"}', values: '0x60' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n1",tube="dead"}', values: '0x60' }
      - { series: 'coolbeans_tube_oldest_ready_job_age_seconds{job="c",instance="n1",tube="dead"}', values: '9000x60' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="dead"}', values: '0x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="mixed",state="ready"}', values: '500x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="mixed",state="buried"}', values: '0x60' }
      - { series: 'coolbeans_tube_jobs_failed{job="c",instance="n1",tube="mixed"}', values: '9x60' }
      - { series: 'coolbeans_tube_own_jobs_failed{job="c",instance="n1",tube="mixed"}', values: '0x60' }
      - { series: 'coolbeans_tube_waiting{job="c",instance="n1",tube="mixed"}', values: '0x60' }
      - { series: 'coolbeans_tube_oldest_ready_job_age_seconds{job="c",instance="n1",tube="mixed"}', values: '9000x60' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="mixed"}', values: '1000x60' }
      - { series: 'coolbeans_tube_jobs{job="c",instance="n1",tube="mail",state="buried"}', values: '0x60' }
      - { series: 'coolbeans_tube_own_jobs_failed{job="c",instance="n1",tube="mail"}', values: '509x60' }
      - { series: 'coolbeans_tube_warning{job="c",instance="n1",tube="urgent",reason="late"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname, tube) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="CoolbeansJobsBuried",tube="mail"}', value: 1 }
          - { labels: '{alertname="CoolbeansJobsLate",tube="urgent"}', value: 1 }
          - { labels: '{alertname="CoolbeansJobTooOld",tube="mixed"}', value: 1 }
          - { labels: '{alertname="CoolbeansTubeNeverEmpty",tube="mixed"}', value: 1 }

  - name: a redriven job is old but has not waited, and the age counts only where a leader exports no wait
    interval: 1m
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x30' }
      - { series: 'coolbeans_tube_oldest_ready_job_age_seconds{job="c",instance="n1",tube="mail"}', values: '90000x30' }
      - { series: 'coolbeans_tube_longest_wait_seconds{job="c",instance="n1",tube="mail"}', values: '400x30' }
      - { series: 'coolbeans_other_tubes_oldest_ready_job_age_seconds{job="c",instance="n1"}', values: '90000x30' }
      - { series: 'coolbeans_other_tubes_longest_wait_seconds{job="c",instance="n1"}', values: '400x30' }
      - { series: 'coolbeans_serving{job="old",instance="n1"}', values: '1x30' }
      - { series: 'coolbeans_other_tubes_oldest_ready_job_age_seconds{job="old",instance="n1"}', values: '90000x30' }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="CoolbeansJobTooOld",alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{job="old"}', value: 1 }

  - name: only lasting expiry fires an alert
    interval: 30s
    input_series:
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1x60' }
      - { series: 'coolbeans_tube_trouble{job="c",instance="n1",tube="push",symptom="expiring"}', values: '1x10 stale _x3 1x40' }
      - { series: 'coolbeans_tube_trouble{job="c",instance="n1",tube="peak",symptom="expiring"}', values: '1x10 stale' }
    alert_rule_test:
      - { eval_time: 14m, alertname: CoolbeansJobsExpiring }
      - eval_time: 16m
        alertname: CoolbeansJobsExpiring
        exp_alerts:
          - exp_labels: { severity: info, job: c, tube: push }
            exp_annotations:
              summary: "Jobs of push keep expiring before they run"
              description: "Unless the tube sheds jobs on purpose, add workers or raise its 'expire'."
              runbook: operations/troubleshooting.md#jobs-wait
