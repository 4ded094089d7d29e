import type { Logger } from "../../../base/ports/logger.ts";
import type { SettingRule } from "../../../base/settings/setting-rule.ts";
import { ConfigError } from "../../../host/config/config-error.ts";
import type { Environment } from "../../../host/config/environment.ts";
import { resolveCommandConfig } from "../../../host/config/load-config.ts";
import type { EngineConfig } from "../../../host/embedded-engine.ts";
import { ETCD_LIMIT_RULES } from "../../../host/etcd-limits.ts";
import type { EtcdFlags } from "./etcd-flags.ts";
import { parseDuration } from "./flag-values.ts";

type Settings = Omit<EngineConfig, "dataDir">;

/** `dataDir` is the default of `--data-dir`. */
type OwnSettings = Partial<EngineConfig>;

/** How much history to keep. 0 keeps all that fits in the limits on memory. */
export interface Retention {
  readonly ms: number;
  readonly revisions: number;
}

/** @throws ConfigError */
export function retentionOf(flags: EtcdFlags): Retention {
  const mode = flags.get("auto-compaction-mode") ?? "periodic";
  const text = flags.get("auto-compaction-retention") ?? "0";
  if (mode !== "periodic" && mode !== "revision") {
    throw flags.error("auto-compaction-mode", `is ${mode}`, "use periodic or revision");
  }
  const count = /^\+?\d{1,15}$/.test(text) ? Number(text) : undefined;
  if (mode === "revision" && count !== undefined) return { ms: 0, revisions: count };
  const ms = count === undefined ? parseDuration(text) : count * 3_600_000;
  if (ms === undefined || ms < 0) {
    const fix = "use a number of hours or revisions, or a duration such as 30m";
    throw flags.error("auto-compaction-retention", `is ${JSON.stringify(text)}`, fix);
  }
  // In revision mode, etcd takes the nanoseconds of a duration as the number of revisions.
  if (mode === "revision") return { ms: 0, revisions: Math.round(ms * 1e6) };
  return { ms: Math.min(Math.ceil(ms), 2 ** 40), revisions: 0 };
}

/**
 * Translates the flags for timeouts, limits and history. They take precedence over `own`.
 *
 * @throws ConfigError
 */
export function engineSettings(flags: EtcdFlags, own: Settings, logger: Logger): Settings {
  const within = (value: number | undefined, min: number, max: number): number | undefined =>
    value === undefined ? undefined : Math.min(Math.max(Math.ceil(value), min), max);
  const limit = (flag: "max-txn-ops" | "max-request-bytes", rule: SettingRule) => {
    const max = "max" in rule ? rule.max : Number.POSITIVE_INFINITY;
    const value = flags.get(flag) ?? 0;
    if (value > max) logger.warn(`${flags.keyOf(flag)} is lowered to ${max}, the highest possible`);
    return Math.min(value, max) || undefined;
  };
  // etcd turns keepalive pings off if either value is 0.
  const pings = [flags.get("grpc-keepalive-interval"), flags.get("grpc-keepalive-timeout")];
  const [pingMs, pongMs] = pings.includes(0) ? [Number.POSITIVE_INFINITY] : pings;
  const translated: Settings = {
    ...raftTimes(flags),
    historyRetentionMs: retentionOf(flags).ms || undefined,
    etcdTxnOpsMax: limit("max-txn-ops", ETCD_LIMIT_RULES.etcdTxnOpsMax),
    etcdRequestBytesMax: limit("max-request-bytes", ETCD_LIMIT_RULES.etcdRequestBytesMax),
    callsPerConnectionMax: within(flags.get("max-concurrent-streams") || undefined, 4, 1_000_000),
    keepaliveIntervalMs: within(pingMs, 1_000, 2 ** 31 - 2),
    keepaliveTimeoutMs: within(pongMs, 10, 3_600_000),
    watchProgressMs: within(flags.get("watch-progress-notify-interval") || undefined, 100, 3.6e6),
  };
  const given = Object.entries(translated).filter(([, value]) => value !== undefined);
  // etcd keeps all history by default. Here, only the limit on its memory remains.
  const history = { historyRetentionMs: 0, historyEventsMax: 10_000_000 };
  return { ...history, ...own, ...Object.fromEntries(given) };
}

function raftTimes(flags: EtcdFlags): Settings {
  const [heartbeat, election] = [flags.get("heartbeat-interval"), flags.get("election-timeout")];
  if (heartbeat === undefined && election === undefined) return {};
  const [heartbeatIntervalMs, electionTimeoutMs] = [heartbeat ?? 100, election ?? 1_000];
  if (heartbeatIntervalMs === 0) throw flags.error("heartbeat-interval", "is 0", "use 1 or more");
  const least = Math.max(10, 5 * heartbeatIntervalMs);
  if (electionTimeoutMs < least || electionTimeoutMs > 50_000) {
    const fix = `use ${least} to 50000; it must be at least five times --heartbeat-interval`;
    throw flags.error("election-timeout", `is ${electionTimeoutMs} ms`, fix);
  }
  return { heartbeatIntervalMs, electionTimeoutMs };
}

/** Settings that follow from etcd's flags even if those are not set. */
const decidedByFlags =
  /^(?:nodeId|advertise|initialCluster|join|clusterToken|tls.*|etcd|logLevel)$/;

/**
 * Reads the variables `D_ENGINE__*`, which supply the settings that etcd has no flag for. Our image
 * also sets the data directory and the listen address, so those two must not stop the start.
 *
 * @throws ConfigError
 */
export function ownSettings(environment: Environment, logger: Logger): OwnSettings {
  const own = Object.entries(environment).filter(([name]) => name.startsWith("D_ENGINE__"));
  const values = [...resolveCommandConfig({ environment: Object.fromEntries(own), flags: {} })];
  const problems = values.flatMap(([name, { key, origin, source }]) => {
    const advice = { problem: 'does not apply to "etcd serve"', fix: "use etcd's flag instead" };
    return decidedByFlags.test(name) ? { key, value: undefined, origin, source, ...advice } : [];
  });
  if (problems.length > 0) throw new ConfigError(problems);
  const used = values.filter(([name, { key }]) => {
    if (name === "listen") logger.info(`${key} is ignored; etcd's flags set the URLs to listen on`);
    return name !== "listen";
  });
  return Object.fromEntries(used.map(([name, { value }]) => [name, value]));
}
