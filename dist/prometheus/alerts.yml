# Alerts on the metrics of kith daemons. Each says what it means and what to do; thresholds are for some dozens of
# nodes and want to be looked at in larger networks.

groups:
  - name: kith
    rules:
      - alert: KithDown
        expr: up{job="kith"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not answering"
          description: "The daemon does not run, its API has moved to another port (see control.addr), or the token is not its own."

      - alert: KithPartDoesNotAnswer
        expr: kith_service_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.service }} of {{ $labels.instance }} does not answer"
          description: "Either it is being started again or the main thread is held up; the log says why."

      - alert: KithActorsRebuilt
        expr: increase(kith_actor_rebuilds_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} had to build its actors again"
          description: "A part of it failed. The log has the reason; please report it."

      - alert: KithAlone
        expr: kith_joined == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no link to any other node"
          description: "None of the nodes it is configured to join can be reached: node peers says what is in the way."

      - alert: KithNodesUnreachable
        expr: kith_nodes{state="unreachable"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} nodes on the other side of a split"
          description: "They went away together and are probably alive: look at the network between."

      - alert: KithNodesFailed
        expr: kith_nodes{state="failed"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} failed nodes"
          description: "node graph lists them, node why WHO says what was seen of one."

      - alert: KithViewsDiffer
        expr: max(kith_nodes{state="alive"}) - min(kith_nodes{state="alive"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Daemons of one network count different numbers of nodes alive"
          description: "For more than a moment that means a split, or links that only one end believes in. (Scrape one network under one Prometheus, or add its name as a label and group by it.)"

      - alert: KithLinksFlap
        expr: rate(kith_links_broken_total[10m]) * 60 > 6
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Links of {{ $labels.instance }} break {{ $value | humanize }} times a minute"
          description: "They are made again at once, so that nobody else notices: look for a bad path, or for two daemons with one key."

      - alert: KithMachineSlow
        expr: kith_slowness_level >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The machine of {{ $labels.instance }} runs the daemon late"
          description: "All waits are stretched, and silence is noticed later. Give it more processor time, or look for what takes it."

      - alert: KithProblems
        expr: kith_problems > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} problems a person should look at"
          description: "node status says which: an identity that changed behind an address or a label, for one."

      - alert: KithWrongBytes
        expr: increase(kith_pieces_wrong_total[15m]) > 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} was given wrong bytes"
          description: "Nothing wrong was kept. The log names who gave them: a bad disk there, or worse."

      - alert: KithDiskFull
        expr: kith_transfers{kind="get",phase="full"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Downloads of {{ $labels.instance }} wait for room on the disk"
          description: "They go on by themselves once there is some; pieces.quota_bytes is a bound, too."

      - alert: KithLettersExpire
        expr: increase(kith_letters_ended_total{state=~"expired|failed"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Letters from {{ $labels.instance }} were not delivered"
          description: "node letters says which and why: mostly a reader that was away for longer than mail.ttl."

      - alert: KithFolderProblem
        expr: kith_folder_problems > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The folder {{ $labels.folder }} on {{ $labels.instance }} needs attention"
          description: "It has stopped, holds changes, cannot apply changes or is out of space. node folders prints the remedies."

      - alert: KithFolderMassChange
        expr: kith_folder_mass_changes > 0
        labels:
          severity: warning
        annotations:
          summary: "Many files in {{ $labels.folder }} on {{ $labels.instance }} were deleted or rewritten"
          description: "node folders prints the commands that undo the change or dismiss this alert."

      - alert: KithFolderMemberBehind
        expr: kith_folder_member_backlog > 0
        for: 24h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.label }} has lacked changes of {{ $labels.folder }} for a day"
          description: "The member is offline, paused or cannot apply them. Run node folders there."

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
          summary: "{{ $labels.instance }} is near one of its bounds"
          description: "Of letters kept for others, of the inbox, of files or of nodes; beyond it new ones are refused. The settings say how to raise it."

      - alert: KithDescriptorsRunOut
        expr: process_open_fds{job="kith"} / process_max_fds{job="kith"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses four fifths of its file descriptors"
          description: "Each link takes one: raise the limit (LimitNOFILE of the unit)."
