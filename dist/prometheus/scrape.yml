# How Prometheus reads the metrics of a kith daemon. The API listens on loopback only, so Prometheus runs on the
# same machine. To forward the metrics with an agent (prometheus --agent, vmagent), replace rule_files, which an agent
# refuses, with remote_write, and load alerts.yml on the server.
#
# Give the API a fixed port: control.listen = "127.0.0.1:9300" in the profile. By default it is a random free port,
# written to control.addr in the state directory.

global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: kith
    metrics_path: /metrics
    # The state directory's control.token. It grants access to the whole API, not only the metrics: let only Prometheus
    # read it (it has mode 0600: run both as one user, or copy it where the user of Prometheus alone can read it).
    authorization:
      type: Bearer
      credentials_file: /var/lib/kith/control.token
    # A daemon responds within 5 s, with the metrics or an error.
    scrape_timeout: 5s
    # There is no sample_limit, because the number of samples grows with the folders and their members.
    label_value_length_limit: 512
    static_configs:
      - targets: ["127.0.0.1:9300"]
        # If no device of the network ever sleeps, this enables the alerts about offline devices.
        # labels:
        #   always_on: "true"
