# Runs three d-engine nodes on the Nomad clients nomad-1 to nomad-3. Prepare two host volumes on each client:
#
# - d-engine holds the data. User 1000 must own it.
# - d-engine-tls holds tls.crt, tls.key and ca.crt. User 1000 must be able to read them. The certificate must be
#   valid for the machine's name, both as a server certificate and as a client certificate.
#
# Then generate the cluster secret:
#
#   nomad var put nomad/jobs/d-engine cluster_secret="$(openssl rand -hex 32)"
#
# To add a node, raise count and extend the host name constraint. Do not change the range in INITIAL_CLUSTER, because it
# names only the initial members.
job "d-engine" {
  group "nodes" {
    count = 3

    # A node's data is on its machine's disk, so the node must never move to another machine.
    constraint {
      attribute = "${attr.unique.hostname}"
      operator  = "regexp"
      value     = "^nomad-[1-3]$"
    }
    constraint {
      operator = "distinct_hosts"
      value    = "true"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    # Always restart, because Nomad cannot decide by exit code. With the mode "fail", a short problem could use up the
    # attempts and leave the node down for good.
    restart {
      attempts = 10
      interval = "10m"
      delay    = "5s"
      mode     = "delay"
    }

    # Update one node at a time, and wait until it is ready. The deadline allows half an hour for reading a long log.
    update {
      max_parallel      = 1
      min_healthy_time  = "10s"
      healthy_deadline  = "30m"
      progress_deadline = "40m"
    }

    network {
      port "grpc" { static = 9081 }
      port "admin" { static = 9091 }
    }

    volume "data" {
      type   = "host"
      source = "d-engine"
    }
    volume "tls" {
      type      = "host"
      source    = "d-engine-tls"
      read_only = true
    }

    service {
      name     = "d-engine"
      provider = "nomad"
      port     = "grpc"
    }
    service {
      name     = "d-engine-admin"
      provider = "nomad"
      port     = "admin"
      check {
        type     = "http"
        path     = "/health/ready"
        interval = "5s"
        timeout  = "2s"
      }
    }

    task "node" {
      driver = "docker"
      config {
        image = "d-engine:0.7.0"
        # This gives the container its machine's host name, from which the node derives its id.
        network_mode = "host"
      }

      # All nodes use these settings, at every start. See docs/clustering.md.
      env {
        D_ENGINE__CLUSTER__INITIAL_CLUSTER  = "nomad-{1..3}:9081"
        # A node that has lost its disk rejoins automatically, once the old member has been silent for ten minutes.
        # Keep this time longer than a reboot.
        D_ENGINE__CLUSTER__REPLACE_AFTER_MS = "600000"
        # Use a subdirectory, because the root of a volume may contain lost+found.
        D_ENGINE__SERVER__DATA_DIR          = "/var/lib/d-engine/data"
        D_ENGINE__TLS__CERT                 = "/etc/d-engine/tls/tls.crt"
        D_ENGINE__TLS__KEY                  = "/etc/d-engine/tls/tls.key"
        D_ENGINE__TLS__CA                   = "/etc/d-engine/tls/ca.crt"
      }
      template {
        data        = <<-EOT
          D_ENGINE__TLS__CLUSTER_SECRET={{ with nomadVar "nomad/jobs/d-engine" }}{{ .cluster_secret }}{{ end }}
        EOT
        destination = "secrets/environment"
        env         = true
      }

      volume_mount {
        volume      = "data"
        destination = "/var/lib/d-engine"
      }
      volume_mount {
        volume      = "tls"
        destination = "/etc/d-engine/tls"
        read_only   = true
      }

      # On SIGTERM, a node hands over its leadership and finishes its calls.
      kill_signal  = "SIGTERM"
      kill_timeout = "30s"

      resources {
        cpu    = 1000
        memory = 2048
      }
    }
  }
}
