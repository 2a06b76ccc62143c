# A file of its own, because a day takes too long at the evaluation interval of alerts.test.yml.
rule_files: [coolbeans.rules.yml]
evaluation_interval: 10m
tests:
  - name: all nodes are down for more than a day
    interval: 1m
    input_series:
      - { series: 'up{job="c",instance="n1"}', values: '1 0x1600' }
      - { series: 'coolbeans_serving{job="c",instance="n1"}', values: '1 stale' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - { labels: '{alertname="CoolbeansNoLeader"}', value: 1 }
          - { labels: '{alertname="CoolbeansNodeDown"}', value: 1 }
