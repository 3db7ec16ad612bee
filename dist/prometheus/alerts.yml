# Alerts on the metrics of kith daemons. Each says what it means and what to do. The thresholds suit a few dozen
# nodes; review them for larger networks.
#
# Devices may sleep, so the alerts about offline devices need the label always_on (see scrape.yml).

groups:
  - name: kith
    rules:
      - alert: KithDown
        expr: up{job="kith"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "The daemon is not running, its API has moved to another port (see control.addr), or the token is wrong."

      - alert: KithPartDoesNotAnswer
        expr: >
          kith_service_up == 0
          unless on (instance) kith_problem{kind="unresponsive",muted="true"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.service }} of {{ $labels.instance }} is not responding"
          description: "It is restarting, or the main thread is blocked; the log says why."

      - alert: KithActorsRebuilt
        expr: increase(kith_actor_rebuilds_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} restarted its actors"
          description: "One of them failed. The log has the reason; please report it."

      - alert: KithAlone
        expr: >
          kith_joined{always_on="true"} == 0
          unless on (instance) kith_problem{kind=~"alone|cut-off|removed",muted="true"}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is connected to no other device"
          description: "None of its configured devices is reachable; kith devices shows why."

      - alert: KithNodesUnreachable
        expr: kith_nodes{always_on="true",state="unreachable"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} nodes behind a network partition"
          description: "They became unreachable together and are probably still running; check the network between them."

      - alert: KithNodesFailed
        expr: kith_nodes{always_on="true",state="failed"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} failed nodes"
          description: "kith graph lists them, and kith why WHO shows the events for one."

      - alert: KithViewsDiffer
        expr: >
          max(kith_nodes{always_on="true",state="alive"})
          - min(kith_nodes{always_on="true",state="alive"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Daemons of one network disagree on the number of live nodes"
          description: "If this lasts, it indicates a network partition or half-open connections. (Scrape one network under one Prometheus, or add its name as a label and group by it.)"

      - alert: KithLinksFlap
        expr: rate(kith_links_broken_total[10m]) * 60 > 6
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Connections of {{ $labels.instance }} break {{ $value | humanize }} times a minute"
          description: "They reconnect immediately, so other nodes do not notice. Check for an unreliable network path, or two daemons with one key."

      - alert: KithMachineSlow
        expr: >
          kith_slowness_level >= 4
          unless on (instance) kith_problem{kind="overloaded",severity!="note",muted="true"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The machine of {{ $labels.instance }} is overloaded"
          description: "Timeouts are extended, so failures are detected later. Give the daemon more CPU time, or find what is using it."

      - alert: KithCriticalProblem
        expr: kith_problem{severity="critical",muted="false"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.device }} has the critical problem {{ $labels.kind }}"
          description: "Data is at risk, or is not stored. kith status shows what to do."

      # A device that starts while the others sleep is cut off. kith also waits three days to tell.
      - alert: KithCutOff
        expr: kith_problem{kind="cut-off",muted="false"} > 0
        for: 3d
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.device }} has reached no other device for three days"
          description: "If another device is on, kith doctor shows why they do not connect."

      - alert: KithProblems
        expr: >
          sum without (kind, severity, device, folder, muted)
          (kith_problem{kind!="cut-off",severity!="note",muted="false"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} problems that need attention"
          description: "kith status lists them, such as a changed identity behind an address or a name."

      - alert: KithWrongBytes
        expr: increase(kith_pieces_wrong_total[15m]) > 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} received corrupt data"
          description: "The data was discarded. The log names the sender, which may have a failing disk or be compromised."

      - alert: KithDiskFull
        expr: kith_transfers{kind="get",phase="full"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Downloads of {{ $labels.instance }} are waiting for disk space"
          description: "They resume automatically when space is free. pieces.quota_bytes also limits them."

      - alert: KithLettersExpire
        expr: >
          increase(kith_letters_ended_total{state=~"expired|failed"}[1h]) > 0
          and on (instance) kith_problem{kind="message-failed",muted="false"}
        labels:
          severity: warning
        annotations:
          summary: "Messages from {{ $labels.instance }} were not delivered"
          description: "kith messages shows which and why. Usually the recipient was offline for longer than mail.ttl."

      - alert: KithFolderProblem
        expr: >
          kith_folder_problems > 0
          and on (instance, folder) kith_problem{severity!="note",muted="false"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The folder {{ $labels.folder }} on {{ $labels.instance }} needs attention"
          description: "It has stopped, holds changes, cannot apply changes or is out of space. kith folders shows the fixes."

      - alert: KithFolderMassChange
        expr: >
          kith_folder_mass_changes > 0
          unless on (instance, folder)
          kith_problem{kind="mass-change",severity!="note",muted="true"}
        labels:
          severity: warning
        annotations:
          summary: "Many files in {{ $labels.folder }} on {{ $labels.instance }} were deleted or rewritten"
          description: "kith folders prints the commands that undo the change or dismiss this alert."

      # A muted problem of the folder, or of the member's storage, counts as the known cause.
      - alert: KithFolderMemberBehind
        expr: >
          kith_folder_member_backlog{always_on="true"} > 0
          unless on (instance, folder) kith_problem{severity!="note",muted="true"}
          unless on (instance, label) label_replace(
            kith_problem{kind=~"state-disk|replica-full|replica-storage",muted="true"},
            "label", "$1", "device", "(.*)")
        for: 24h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.label }} has lacked changes of {{ $labels.folder }} for a day"
          description: "The member is offline, paused or cannot apply them. Run kith folders there."

      - alert: KithAlmostFull
        expr: >
          kith_kept_bytes / kith_kept_max_bytes > 0.9
          or kith_inbox_bytes / kith_inbox_max_bytes > 0.9
          or kith_files / kith_files_max > 0.9
          or sum without (state) (kith_nodes) / kith_nodes_max > 0.9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is near one of its limits"
          description: "The limit on messages stored for others, the inbox, files or nodes. Beyond it, new ones are refused. Raise it in the configuration."

      - alert: KithDescriptorsRunOut
        expr: process_open_fds{job="kith"} / process_max_fds{job="kith"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses 80% of its file descriptors"
          description: "Each connection uses one. Raise the limit (LimitNOFILE in the service unit)."
