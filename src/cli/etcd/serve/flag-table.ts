import type { FlagType } from "./flag-values.ts";

/** The flags that protect the node. Each is enforced, or stops the start. */
const SECURITY_FLAGS = {
  "cert-file": "text",
  "key-file": "text",
  "client-cert-auth": "bool",
  "trusted-ca-file": "text",
  "client-crl-file": "text",
  "client-cert-allowed-cn": "list",
  "client-cert-allowed-hostname": "list",
  "auto-tls": "bool",
  "peer-cert-file": "text",
  "peer-key-file": "text",
  "peer-client-cert-file": "text",
  "peer-client-key-file": "text",
  "peer-client-cert-auth": "bool",
  "peer-trusted-ca-file": "text",
  "peer-crl-file": "text",
  "peer-cert-allowed-cn": "list",
  "peer-cert-allowed-hostname": "list",
  "peer-skip-client-san-verification": "bool",
  "peer-auto-tls": "bool",
  "self-signed-cert-validity": "uint",
  "cipher-suites": "list",
  "tls-min-version": "text",
  "tls-max-version": "text",
  cors: "list",
  "host-whitelist": "list",
  "auth-token": "text",
  "auth-token-ttl": "uint",
  "bcrypt-cost": "uint",
  "enable-grpc-gateway": "bool",
} as const;

/** The flags that take effect. */
export const HONORED_FLAGS = {
  name: "text",
  "data-dir": "text",
  "config-file": "text",
  "listen-client-urls": "list",
  "listen-client-http-urls": "list",
  "listen-peer-urls": "list",
  "listen-metrics-urls": "list",
  "advertise-client-urls": "list",
  "initial-advertise-peer-urls": "list",
  "initial-cluster": "text",
  "initial-cluster-token": "text",
  "initial-cluster-state": "text",
  "force-new-cluster": "bool",
  "heartbeat-interval": "uint",
  "election-timeout": "uint",
  "quota-backend-bytes": "int",
  "auto-compaction-mode": "text",
  "auto-compaction-retention": "text",
  "max-txn-ops": "uint",
  "max-request-bytes": "uint",
  "max-concurrent-streams": "uint",
  "grpc-keepalive-interval": "duration",
  "grpc-keepalive-timeout": "duration",
  "watch-progress-notify-interval": "duration",
  "log-level": "text",
  "log-outputs": "list",
  ...SECURITY_FLAGS,
} as const satisfies Record<string, FlagType>;

export type HonoredFlag = keyof typeof HONORED_FLAGS;

/** Flags that tune parts of etcd which d-engine does not have, by the type of their values. */
const IGNORED_FLAGS: Readonly<Record<FlagType, string>> = {
  bool: `initial-election-tick-advance socket-reuse-port socket-reuse-address pre-vote
    strict-reconfig-check enable-log-rotation enable-pprof enable-distributed-tracing memory-mlock
    unsafe-no-fsync initial-corrupt-check compact-hash-check-enabled enable-lease-checkpoint
    enable-lease-checkpoint-persist txn-mode-write-with-shared-buffer stop-grpc-service-on-defrag
    discovery-insecure-transport discovery-insecure-skip-tls-verify`,
  uint: `max-snapshots max-wals snapshot-count snapshot-catchup-entries snapshot-catch-up-entries
    bootstrap-defrag-threshold-megabytes proxy-failure-wait proxy-refresh-interval
    proxy-dial-timeout proxy-write-timeout proxy-read-timeout`,
  int: "backend-batch-limit compaction-batch-limit max-learners distributed-tracing-sampling-rate",
  duration: `backend-batch-interval grpc-keepalive-min-time raft-read-timeout raft-write-timeout
    corrupt-check-time compact-hash-check-time compaction-sleep-interval downgrade-check-time
    warning-apply-duration warning-unary-request-duration wait-cluster-ready-timeout
    discovery-dial-timeout discovery-request-timeout discovery-keepalive-time
    discovery-keepalive-timeout`,
  // Only etcd's own gateway and its tracing present the certificate in `client-cert-file`.
  text: `wal-dir backend-bbolt-freelist-type logger log-format log-rotation-config-json log-output
    log-package-levels metrics v2-deprecation distributed-tracing-address
    distributed-tracing-service-name distributed-tracing-instance-id client-cert-file
    client-key-file discovery-fallback discovery-proxy discovery-srv-name discovery-token
    discovery-cert discovery-key discovery-cacert discovery-user discovery-password`,
  list: "feature-gates",
  obsolete: `debug force snapshot v vv config cluster-active-size cluster-remove-delay
    cluster-sync-interval max-result-buffer max-retry-attempts peer-heartbeat-interval
    peer-election-timeout retry-interval`,
};

/** A flag that would change what the node does, in a way that d-engine does not offer. */
export interface Unsupported {
  readonly type: FlagType;
  /** The alternative that the error suggests. */
  readonly fix: string;
  /** Whether the flag only matters while the data directory is empty. */
  readonly isForBootstrap?: boolean;
}

const discovery: Unsupported = {
  type: "text",
  fix: "list the members in --initial-cluster instead",
  isForBootstrap: true,
};
const noV2 = "d-engine, like etcd 3.6, serves only the v3 API; remove it if no client needs v2";

/** These stop the start, unless their value is empty, false or "off". */
export const UNSUPPORTED_FLAGS: Readonly<Record<string, Unsupported>> = {
  discovery,
  "discovery-srv": discovery,
  "discovery-endpoints": discovery,
  "enable-v2": { type: "bool", fix: noV2 },
  "enable-v2v3": { type: "text", fix: noV2 },
  proxy: { type: "text", fix: "d-engine has no proxy mode; connect clients to the members" },
  "ca-file": { type: "text", fix: "use --trusted-ca-file and --client-cert-auth" },
  "peer-ca-file": { type: "text", fix: "use --peer-trusted-ca-file and --peer-client-cert-auth" },
};

const types: ReadonlyMap<string, FlagType> = new Map([
  ...Object.entries(HONORED_FLAGS),
  ...Object.entries(UNSUPPORTED_FLAGS).map(([name, { type }]) => [name, type] as const),
  ...Object.entries(IGNORED_FLAGS).flatMap(([type, names]) =>
    names.split(/\s+/).map((name) => [name, type as FlagType] as const),
  ),
]);

/** A flag under its current name. */
export interface KnownFlag {
  readonly name: string;
  readonly type: FlagType;
}

/** Looks up a flag. Many flags of etcd 3.6 had the prefix `experimental-` in earlier versions. */
export function findFlag(written: string): KnownFlag | undefined {
  const name = written.replace(/^experimental-/, "");
  const type = types.get(name);
  return type === undefined ? undefined : { name, type };
}

export function flagNames(): readonly string[] {
  return [...types.keys()];
}

export function isSecurityFlag(name: string): boolean {
  return Object.hasOwn(SECURITY_FLAGS, name) || name.endsWith("ca-file");
}

export function isIgnoredFlag(name: string): boolean {
  return !Object.hasOwn(HONORED_FLAGS, name) && !Object.hasOwn(UNSUPPORTED_FLAGS, name);
}
