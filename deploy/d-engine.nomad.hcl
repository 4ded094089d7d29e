# Three d-engine nodes on the Nomad clients nomad-1 to nomad-3. Prepare on each of them the host volumes
# d-engine, owned by user 1000, and d-engine-tls with tls.crt, tls.key and ca.crt, readable by that user. The
# certificate must be valid for the name of the machine, as server and as client. Then make up a secret:
#
#   nomad var put nomad/jobs/d-engine cluster_secret="$(openssl rand -hex 32)"
#
# For a further node, raise count and the constraint. Leave the range in the cluster setting: it names the first members.
job "d-engine" {
  group "nodes" {
    count = 3

    # The data of a node stays on its machine, and so does the node.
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
    # Nomad cannot tell exit codes apart, and with "fail" a minute of trouble would leave the node down for good.
    restart {
      attempts = 10
      interval = "10m"
      delay    = "5s"
      mode     = "delay"
    }

    # One node after the other, each once the one before it is ready. Reading a long log may take half an hour.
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
        image = "d-engine:0.4.0"
        # The container has the name of its machine, by which the node finds itself.
        network_mode = "host"
      }

      # The same for every node, at the first start and at all later ones (docs/clustering.md).
      env {
        D_ENGINE__CLUSTER__INITIAL_CLUSTER  = "nomad-{1..3}:9081"
        # A machine that lost its disk takes the place of its predecessor when that was silent for ten minutes, which
        # is longer than a restart takes.
        D_ENGINE__CLUSTER__REPLACE_AFTER_MS = "600000"
        # Below the mount, whose root may hold a lost+found.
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

      # At SIGTERM a leader hands over, and then finishes what it accepted.
      kill_signal  = "SIGTERM"
      kill_timeout = "30s"

      resources {
        cpu    = 1000
        memory = 2048
      }
    }
  }
}
