# Tests of the Prometheus rules: scripts/test.sh alerts

rule_files:
  - ../../dist/prometheus/alerts.yml
evaluation_interval: 1h

tests:
  - name: sleeping devices raise nothing
    interval: 30m
    input_series:
      - series: kith_joined{instance="a"}
        values: 0x50
      - series: kith_nodes{state="failed"}
        values: 1x50
      - series: kith_nodes{state="unreachable"}
        values: 1x50
      - series: kith_nodes{state="alive",instance="a"}
        values: 1x50
      - series: kith_nodes{state="alive",instance="b"}
        values: 2x50
      - series: kith_folder_member_backlog{folder="a"}
        values: 1x50
      - series: kith_problems
        values: 1x50
      - series: kith_problem{kind="cut-off",severity="warning",muted="false"}
        values: 1x50
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: []

  - name: devices that should stay on are missed
    interval: 30m
    input_series:
      - series: kith_joined{always_on="true",instance="a"}
        values: 0x50
      - series: kith_nodes{always_on="true",state="failed"}
        values: 1x50
      - series: kith_nodes{always_on="true",state="unreachable"}
        values: 1x50
      - series: kith_nodes{always_on="true",state="alive",instance="a"}
        values: 1x50
      - series: kith_nodes{always_on="true",state="alive",instance="b"}
        values: 2x50
      - series: kith_folder_member_backlog{always_on="true",folder="a"}
        values: 1x50
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - { labels: '{alertname="KithAlone"}', value: 1 }
          - { labels: '{alertname="KithNodesFailed"}', value: 1 }
          - { labels: '{alertname="KithNodesUnreachable"}', value: 1 }
          - { labels: '{alertname="KithViewsDiffer"}', value: 1 }
          - { labels: '{alertname="KithFolderMemberBehind"}', value: 1 }

  - name: three days without any device raise an alert
    interval: 30m
    input_series:
      - series: kith_problem{kind="cut-off",severity="warning",muted="false"}
        values: 1x144
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3d
        exp_samples:
          - { labels: '{alertname="KithCutOff"}', value: 1 }

  - name: unmuted problems raise alerts, also beside a muted one
    interval: 30m
    input_series:
      - series: kith_folder_problems{folder="a"}
        values: 1x50
      - series: kith_folder_mass_changes{folder="a"}
        values: 1x50
      - series: kith_folder_member_backlog{always_on="true",folder="a"}
        values: 1x50
      - series: kith_folder_member_backlog{always_on="true",folder="b",label="nas"}
        values: 1x50
      - series: kith_letters_ended_total{state="expired"}
        values: 0+1x50
      - series: kith_service_up
        values: 0x50
      - series: kith_slowness_level
        values: 4x50
      - series: kith_joined{always_on="true"}
        values: 0x50
      - series: kith_problem{kind="mass-change",severity="warning",folder="a",muted="false"}
        values: 1x50
      - series: kith_problem{kind="replica-full",severity="critical",device="nas",muted="false"}
        values: 1x50
      - series: kith_problem{kind="message-failed",severity="warning",muted="false"}
        values: 1x50
      - series: kith_problem{kind="unresponsive",severity="warning",muted="false"}
        values: 1x50
      - series: kith_problem{kind="overloaded",severity="warning",muted="false"}
        values: 1x50
      - series: kith_problem{kind="cut-off",severity="warning",muted="false"}
        values: 1x50
      - series: kith_problem{kind="mass-change",severity="warning",folder="c",muted="true"}
        values: 1x50
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - { labels: '{alertname="KithCriticalProblem"}', value: 1 }
          - { labels: '{alertname="KithProblems"}', value: 1 }
          - { labels: '{alertname="KithFolderProblem"}', value: 1 }
          - { labels: '{alertname="KithFolderMassChange"}', value: 1 }
          - { labels: '{alertname="KithFolderMemberBehind"}', value: 1 }
          - { labels: '{alertname="KithLettersExpire"}', value: 1 }
          - { labels: '{alertname="KithPartDoesNotAnswer"}', value: 1 }
          - { labels: '{alertname="KithMachineSlow"}', value: 1 }
          - { labels: '{alertname="KithAlone"}', value: 1 }

  - name: muted problems and notes raise nothing
    interval: 30m
    input_series:
      - series: kith_folder_problems{folder="a"}
        values: 1x50
      - series: kith_folder_mass_changes{folder="a"}
        values: 1x50
      - series: kith_folder_member_backlog{always_on="true",folder="a"}
        values: 1x50
      - series: kith_folder_member_backlog{always_on="true",folder="b",label="nas"}
        values: 1x50
      - series: kith_letters_ended_total{state="expired"}
        values: 0+1x50
      - series: kith_service_up
        values: 0x50
      - series: kith_slowness_level
        values: 4x50
      - series: kith_joined{always_on="true"}
        values: 0x50
      - series: kith_problem{kind="mass-change",severity="warning",folder="a",muted="true"}
        values: 1x50
      - series: kith_problem{kind="replica-full",severity="critical",device="nas",muted="true"}
        values: 1x50
      - series: kith_problem{kind="message-failed",severity="warning",muted="true"}
        values: 1x50
      - series: kith_problem{kind="unresponsive",severity="warning",muted="true"}
        values: 1x50
      - series: kith_problem{kind="overloaded",severity="warning",muted="true"}
        values: 1x50
      - series: kith_problem{kind="cut-off",severity="warning",muted="true"}
        values: 1x50
      - series: kith_problem{kind="mass-change",severity="note",folder="a",muted="false"}
        values: 1x50
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: []
