/** Compares the settings that a process was given with those of the host, which alone are in force. */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import type { EngineStatus } from "../member/server/control/control-calls.ts";
import { ENGINE_DEFAULTS } from "../member/server/settings/options.ts";
import { CONSOLE_DEFAULT } from "./node-port.ts";

/** Settings by name. They are hashed, because some are secrets. */
export type SettingHashes = EngineStatus["settings"];

/** Any setting that is not listed here counts, so a new one cannot be lost in silence. */
const notCompared: ReadonlySet<string> = new Set([
  // Each process uses its own.
  ...["dataDir", "logger", "onProgress", "signal", "requestTimeoutMs", "closeTimeoutMs"],
  ...["mayHost", "inThread", "localReads", "exactlyOnce", "backupCredentials"],
  // These matter only until the store exists.
  ...["restoreIfEmpty", "nodeId", "initialCluster", "clusterToken", "foundWithout"],
  ...["join", "joinAs", "joinTimeoutMs"],
  // These are internal.
  ...["claim", "asEtcd", "hasDefaultAddress", "onHandOver"],
]);

const defaults: object = { ...ENGINE_DEFAULTS, etcd: false, console: CONSOLE_DEFAULT };

/** Hashes those of the given settings that apply only in the host. */
export function hashSettings(given: object): SettingHashes {
  const compared = Object.entries(given).filter(([name, value]) => {
    return !notCompared.has(name) && (value ?? "") !== "";
  });
  return Object.fromEntries(compared.map(([name, value]) => [name, hashOf(name, value)]));
}

/** Returns the names of the settings in `asked` that are not in force at `host`. */
export function lostSettings(asked: SettingHashes, host: EngineStatus): string[] {
  const { settings, hasBackups } = host;
  return Object.keys(asked).filter((name) => {
    if (name.startsWith("backup") && !hasBackups) return name === "backupTo";
    if (name === "listen" && settings.listen === undefined) return host.address === undefined;
    return asked[name] !== (settings[name] ?? hashOf(name, Reflect.get(defaults, name)));
  });
}

function hashOf(name: string, value: unknown): string {
  // Only the first secret encrypts.
  const text = String(name === "backupKey" && Array.isArray(value) ? (value[0] ?? "") : value);
  const isPath = name === "backupTo" && !text.includes("://");
  return createHash("sha256")
    .update(isPath ? resolve(text) : text)
    .digest("base64url");
}
