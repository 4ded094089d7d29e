import { ETCD_VERSION } from "../../../etcd/index.ts";
import { HONORED_FLAGS } from "./flag-table.ts";

const PLACEHOLDERS = {
  text: " TEXT",
  bool: "",
  uint: " NUMBER",
  int: " NUMBER",
  duration: " DURATION",
  list: " A,B,...",
} as const;

export function helpText(): string {
  const flags = Object.entries(HONORED_FLAGS).map(([name, type]) => {
    return `  --${name}${PLACEHOLDERS[type]}`;
  });
  return `Usage: d-engine etcd serve [flags]

Runs a node with the configuration of etcd 3.6: its flags, its ETCD_* variables, or its YAML file.
As in etcd, --config-file replaces all other flags and variables, a setting must not come from both
a flag and a variable, and --initial-cluster* matters only while the data directory is empty.

These flags mean what they mean to etcd:
${flags.join("\n")}

etcd's tuning flags are accepted and ignored. A flag that asks for something that d-engine does not
do, such as discovery, stops the start. Variables named D_ENGINE__* set what etcd has no flag for.
D_ENGINE__SERVER__DATA_DIR, which the Docker image sets, is the default of --data-dir.

Client URLs accept no calls from members. Metrics URLs serve /metrics, /health, /livez and /readyz.
To add a member, run etcdctl member add, and start it with --initial-cluster-state existing.
--force-new-cluster does what "d-engine rescue" does, but not if the previous start had the flag too.

Example:
  d-engine etcd serve --name infra1 --data-dir /var/lib/d-engine \\
    --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379
`;
}

/** Installers read the first line to decide which flags to pass. */
export function versionText(ownVersion: string): string {
  return `etcd Version: ${ETCD_VERSION}\nd-engine Version: ${ownVersion}\n`;
}
