import { EngineError } from "../../../base/errors.ts";
import { type NodeId, nodeId } from "../../../base/ids.ts";
import { nearest } from "../../../base/nearest.ts";
import { problemOf, type SettingRules, shownSetting } from "../../../base/settings/setting-rule.ts";
import {
  type RaftOptions,
  resolveRaftOptions,
  type SettingConflict,
} from "../../../raft/options.ts";
import {
  KV_LIMITS_DEFAULTS,
  type KvBounds,
  type KvLimits,
  resolveKvLimits,
} from "../../../store/kv/limits.ts";
import { STORAGE_BOUNDS, STORAGE_DEFAULTS } from "../../../store/storage/storage-options.ts";
import { parseEndpoints } from "../../../wire/rpc/endpoints.ts";
import { secretsText } from "../../backup/format/backup-key.ts";
import {
  BACKUP_DEFAULTS,
  BACKUP_RULES,
  type BackupCredentialsOption,
  type BackupSettings,
  backupConflicts,
  type ResolvedBackupSettings,
} from "../../backup/targets/backup-settings.ts";
import {
  CredentialsError,
  checkedCredentials,
} from "../../backup/targets/s3/backup-credentials.ts";
import { DRIVER_DEFAULTS, type DriverOptions } from "../../node/driver/options.ts";
import type { JoinAs } from "../../node/joining/join-cluster.ts";
import { WATCH_DEFAULTS, type WatchBounds } from "../../node/watch/watch-bounds.ts";
import { isClusterPattern } from "../bootstrap/cluster-pattern.ts";
import { type InitialCluster, parseInitialCluster } from "../bootstrap/initial-cluster.ts";
import { ownNodeId } from "../bootstrap/own-member.ts";
import {
  SECURITY_DEFAULTS,
  SECURITY_RULES,
  type SecuritySettings,
  securityConflicts,
} from "../security/security-settings.ts";
import {
  PORT_DEFAULTS,
  PORT_RULES,
  type PortSettings,
  portConflicts,
} from "../wire/port-settings.ts";
import {
  PLACE_DEFAULTS,
  PLACE_RULES,
  type PlaceSettings,
  placeConflicts,
  zoneProblem,
} from "./place-settings.ts";
import { logConflicts, segmentConflicts } from "./setting-conflicts.ts";
import { DRIVER_RULES, JOIN_RULES, type StorageSettings, WATCH_RULES } from "./setting-rules.ts";
import { QUOTA_DEFAULTS, QUOTA_RULES, type RoomSettings } from "./store-quota.ts";

type RaftSettings = Omit<RaftOptions, "pendingReadsMax">;

/** All settings of a node, as one flat object. Every setting has a default. */
export interface EngineSettings
  extends RaftSettings,
    DriverOptions,
    KvBounds,
    RoomSettings,
    StorageSettings,
    WatchBounds,
    SecuritySettings,
    PortSettings,
    BackupSettings,
    PlaceSettings {
  /** The `host:port` for peers and clients. Recorded when the data directory is created. */
  readonly address: string;
  /** This node's id, 1 or greater. Recorded when the data directory is created. */
  readonly nodeId: number;
  /**
   * The initial members of a new cluster, including this node: a record of id → `host:port`, a
   * string such as `"1=host:port,2=host:port"`, or a pattern. The pattern `"node-{1..3}:9081"`
   * means members 1 to 3, and so does `{0..2}`, because pods count from 0. A node beyond the
   * pattern's range, such as node 4, joins those members.
   *
   * This setting defines the membership only when the data directory is created; after that, the
   * log does. `undefined` starts a single-node cluster.
   */
  readonly initialCluster: InitialCluster | string | undefined;
  /**
   * Members of a running cluster to join, as an array of `host:port` or as `"host:port,host:port"`.
   * The node joins once, when its data directory is created. Cannot be combined with
   * `initialCluster`.
   */
  readonly join: readonly string[] | string | undefined;
  /** Whether a joining node becomes a voter once it has caught up, or stays a read-only learner. */
  readonly joinAs: JoinAs;
  /** How long a node keeps trying to join before it gives up, in milliseconds. */
  readonly joinTimeoutMs: number;
  /** Distinguishes clusters with the same initial members. Must match on every member. */
  readonly clusterToken: string;
  /**
   * Ids of initial members that were permanently lost before the cluster formed, as an array or a
   * string such as `"2,3"`. The remaining members bootstrap without them. Ignored once the log has
   * an entry. If `undefined`, bootstrapping waits for every initial member.
   */
  readonly foundWithout: readonly number[] | string | undefined;
}

/** Settings as passed by the user. All are optional, and `undefined` selects the default. */
export type EngineSettingsInput = {
  readonly [K in Exclude<keyof EngineSettings, "nodeId">]?:
    | EngineSettings[K]
    | (K extends "backupKey" ? readonly (string | undefined)[] : never)
    | undefined;
} & {
  /**
   * This node's id, 1 or greater. `"auto"` selects the member of `initialCluster` whose address
   * starts with this machine's host name or one of its IP addresses. Recorded when the data
   * directory is created.
   * @defaultValue `"auto"` if `initialCluster` is a pattern, else 1
   */
  readonly nodeId?: number | "auto" | undefined;
} & BackupCredentialsOption;

const { pendingReadsMax: _, ...raftDefaults } = resolveRaftOptions();

/** The default value of every engine setting. The CLI's help shows the same values. */
export const ENGINE_DEFAULTS: EngineSettings = Object.freeze({
  ...raftDefaults,
  ...DRIVER_DEFAULTS,
  ...KV_LIMITS_DEFAULTS,
  ...QUOTA_DEFAULTS,
  ...STORAGE_DEFAULTS,
  ...WATCH_DEFAULTS,
  ...SECURITY_DEFAULTS,
  ...PORT_DEFAULTS,
  ...PLACE_DEFAULTS,
  ...BACKUP_DEFAULTS,
  address: "127.0.0.1:9081",
  nodeId: 1,
  initialCluster: undefined,
  join: undefined,
  joinAs: "promotable",
  joinTimeoutMs: 60_000,
  clusterToken: "",
  foundWithout: undefined,
});

/** @internal */
export const settingNames = [...Object.keys(ENGINE_DEFAULTS), "backupCredentials"];

export interface JoinSettings {
  readonly endpoints: readonly string[];
  readonly joinAs: JoinAs;
  readonly timeoutMs: number;
}

/** Validated settings, grouped by the component that uses them. */
export interface ResolvedSettings extends PlaceSettings {
  readonly address: string;
  readonly nodeId: NodeId;
  readonly initialCluster: InitialCluster | undefined;
  /**
   * How to join a running cluster if the data directory is new. If `initialCluster` is also set, it
   * was a pattern and this node's id is outside its range.
   */
  readonly join: JoinSettings | undefined;
  readonly clusterToken: string;
  readonly foundWithout: readonly NodeId[];
  readonly raft: RaftOptions;
  /** `unset` names the settings that were not given, some of which adapt to the store. */
  readonly driver: DriverOptions & { readonly unset?: readonly string[] };
  readonly limits: KvLimits;
  readonly room: RoomSettings;
  readonly storage: StorageSettings;
  readonly watch: WatchBounds;
  readonly security: SecuritySettings;
  readonly ports: PortSettings;
  /** Set if scheduled backups are on. */
  readonly backups?: ResolvedBackupSettings;
}

/**
 * Fills in defaults, then validates each setting and checks for conflicts between them.
 *
 * @throws EngineError `INVALID_REQUEST`, listing all invalid settings
 */
export function resolveSettings(input: EngineSettingsInput = {}): ResolvedSettings {
  const given = Object.entries(input).filter(([, value]) => value !== undefined);
  const problems: string[] = [];
  for (const [name] of given) {
    if (!settingNames.includes(name)) problems.push(unknownSetting(name));
  }
  const driver = pick(given, DRIVER_DEFAULTS);
  const storage = pick(given, STORAGE_DEFAULTS);
  const watch = pick(given, WATCH_DEFAULTS);
  const security = pick(given, SECURITY_DEFAULTS);
  checkFields(problems, security, SECURITY_RULES);
  problems.push(...problemsOf(securityConflicts(security)));
  const backups = { ...pick(given, BACKUP_DEFAULTS), ...credentialsOf(problems, input) };
  checkFields<Required<BackupSettings>>(problems, backups, BACKUP_RULES);
  if (Array.isArray(input.backupKey)) backups.backupKey = secretsText(input.backupKey);
  problems.push(...problemsOf(backupConflicts(backups)));
  const room = pick(given, QUOTA_DEFAULTS);
  checkFields(problems, room, QUOTA_RULES);
  const ports = pick(given, PORT_DEFAULTS);
  checkFields(problems, ports, PORT_RULES);
  const place = pick(given, PLACE_DEFAULTS);
  problems.push(...[zoneProblem(place.zone) ?? []].flat());
  checkFields(problems, { replaceAfterMs: place.replaceAfterMs }, PLACE_RULES);
  checkFields(problems, driver, DRIVER_RULES);
  checkFields(problems, storage, STORAGE_BOUNDS);
  checkFields(problems, watch, WATCH_RULES);
  problems.push(...problemsOf(logConflicts(driver, storage)));
  const address = input.address ?? ENGINE_DEFAULTS.address;
  if (!isAddress(address)) problems.push(`address must be host:port, got ${shownSetting(address)}`);
  const id = attempt(problems, () => resolveNodeId(ownNodeId(input)));
  const initialCluster = attempt(problems, () => resolveCluster(input.initialCluster));
  const join = attempt(problems, () => resolveJoin(input) ?? joinByPattern(input, id));
  const clusterToken = input.clusterToken ?? ENGINE_DEFAULTS.clusterToken;
  if (typeof clusterToken !== "string") {
    problems.push(`clusterToken must be a string, got ${shownSetting(clusterToken)}`);
  }
  const foundWithout = attempt(problems, () => resolveIds(input.foundWithout ?? [])) ?? [];
  const raft = attempt(problems, () => resolveRaftOptions(only(given, raftDefaults)));
  const limits = attempt(problems, () => resolveKvLimits(only(given, KV_LIMITS_DEFAULTS)));
  if (raft !== undefined) problems.push(...problemsOf(placeConflicts(place, raft)));
  if (limits !== undefined) {
    problems.push(...problemsOf(segmentConflicts(limits, storage)));
    problems.push(...problemsOf(portConflicts(ports, limits)));
  }
  if (problems.length > 0 || raft === undefined || limits === undefined || !id) {
    throw new EngineError("INVALID_REQUEST", `bad settings: ${[...new Set(problems)].join("; ")}`);
  }
  const names = Object.keys({ ...driver, ...storage, ...room });
  const unset = names.filter((name) => !given.some(([other]) => other === name));
  // Spares are also limited by size, and a log of small segments needs many of them.
  const spares = unset.includes("spareSegmentsMax") ? { spareSegmentsMax: 1_024 } : {};
  const fixed = {
    hasFixedInterval: input.backupIntervalMs !== undefined,
    hasFixedCount: input.backupsKept !== undefined,
    hasFixedDays: input.backupDaysKept !== undefined,
  };
  const frozen = {
    driver: Object.freeze({ ...driver, unset: Object.freeze(unset) }),
    room: Object.freeze(room),
    storage: Object.freeze({ ...storage, ...spares }),
    watch: Object.freeze(watch),
    security: Object.freeze(security),
    ports: Object.freeze(ports),
    ...(backups.backupTo === "" ? {} : { backups: Object.freeze({ ...backups, ...fixed }) }),
  };
  const first = { initialCluster, foundWithout: Object.freeze(foundWithout) };
  const cluster = { nodeId: id, ...first, join, clusterToken, ...place };
  return Object.freeze({ address, ...cluster, raft, limits, ...frozen });
}

function unknownSetting(name: string): string {
  const meant = nearest(name, settingNames);
  return `${name} is not a setting${meant === undefined ? "" : `, did you mean ${meant}?`}`;
}

function credentialsOf(problems: string[], input: EngineSettingsInput): BackupCredentialsOption {
  const { backupCredentials: given } = input;
  if (given === undefined) return {};
  if (typeof given === "function") return { backupCredentials: given };
  try {
    return { backupCredentials: checkedCredentials(given, "backupCredentials") };
  } catch (error) {
    if (!(error instanceof CredentialsError)) throw error;
    problems.push(error.message);
    return {};
  }
}

function resolveNodeId(value: number): NodeId {
  try {
    return nodeId(value);
  } catch {
    const message = `bad node id: nodeId must be an integer from 1 to 2^32 - 1, got ${shownSetting(value)}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
}

/** @throws EngineError `INVALID_REQUEST` if the value is not a list of node ids */
function resolveIds(value: readonly number[] | string): readonly NodeId[] {
  const ids = typeof value === "string" ? value.split(",").filter((id) => id.trim() !== "") : value;
  if (Array.isArray(ids) && ids.every((id) => /^\s*[1-9]\d{0,9}\s*$/.test(String(id)))) {
    return ids.map((id) => resolveNodeId(Number(id)));
  }
  const message = `foundWithout must be a list of node ids, such as 2,3; got ${shownSetting(value)}`;
  throw new EngineError("INVALID_REQUEST", message);
}

function resolveCluster(value: InitialCluster | string | undefined): InitialCluster | undefined {
  return typeof value === "string" ? parseInitialCluster(value) : value;
}

function resolveJoin(input: EngineSettingsInput): JoinSettings | undefined {
  const { join, initialCluster } = input;
  const joinAs = input.joinAs ?? ENGINE_DEFAULTS.joinAs;
  const timeoutMs = input.joinTimeoutMs ?? ENGINE_DEFAULTS.joinTimeoutMs;
  const problems: string[] = [];
  checkFields(problems, { joinAs, joinTimeoutMs: timeoutMs }, JOIN_RULES);
  if (problems.length > 0) throw badJoin(problems.join("; "));
  if (join === undefined) return undefined;
  if (initialCluster !== undefined) {
    throw badJoin(
      "join and initialCluster are mutually exclusive: a node either bootstraps a cluster or joins one",
    );
  }
  try {
    const endpoints = parseEndpoints(typeof join === "string" ? join.split(",") : join);
    return { endpoints, joinAs, timeoutMs };
  } catch (error) {
    throw badJoin(`join: ${(error as Error).message}`);
  }
}

/**
 * A node whose id is outside the range of the `initialCluster` pattern joins the initial members.
 */
function joinByPattern(
  { initialCluster, joinAs, joinTimeoutMs }: EngineSettingsInput,
  id: NodeId | undefined,
): JoinSettings | undefined {
  if (typeof initialCluster !== "string" || !isClusterPattern(initialCluster)) return undefined;
  const first = parseInitialCluster(initialCluster);
  const lastId = Math.max(...Object.keys(first).map(Number));
  if (id === undefined || id <= lastId) return undefined;
  return {
    endpoints: Object.values(first),
    joinAs: joinAs ?? ENGINE_DEFAULTS.joinAs,
    timeoutMs: joinTimeoutMs ?? ENGINE_DEFAULTS.joinTimeoutMs,
  };
}

function badJoin(problem: string): EngineError {
  return new EngineError("INVALID_REQUEST", `bad join: ${problem}`);
}

function problemsOf(conflicts: readonly SettingConflict[]): string[] {
  return conflicts.map(({ problem, fix }) => `${problem}: ${fix}`);
}

function checkFields<T extends object>(
  problems: string[],
  values: T,
  rules: SettingRules<T>,
): void {
  for (const name of Object.keys(rules) as (keyof T & string)[]) {
    const problem = problemOf(rules[name], values[name]);
    if (problem !== undefined) problems.push(`${name} ${problem}`);
  }
}

function attempt<T>(problems: string[], resolve: () => T): T | undefined {
  try {
    return resolve();
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    problems.push(error.message.slice(error.message.indexOf(": ") + 2));
    return undefined;
  }
}

/** Returns the given settings whose names appear in `defaults`. */
function only<T extends object>(given: readonly [string, unknown][], defaults: T): Partial<T> {
  return Object.fromEntries(given.filter(([name]) => Object.hasOwn(defaults, name))) as Partial<T>;
}

function pick<T extends object>(given: readonly [string, unknown][], defaults: T): T {
  return { ...defaults, ...only(given, defaults) };
}

function isAddress(value: unknown): value is string {
  if (typeof value !== "string") return false;
  const match = /^(.+):(\d{1,5})$/.exec(value);
  return match !== null && Number(match[2]) <= 65_535;
}
