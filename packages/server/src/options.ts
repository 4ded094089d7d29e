import { nearest } from "@d-engine/client/internal";
import {
  EngineError,
  type NodeId,
  nodeId,
  problemOf,
  type RaftOptions,
  resolveRaftOptions,
  type SettingConflict,
  type SettingRules,
  shownSetting,
} from "@d-engine/core";
import { KV_LIMITS_DEFAULTS, type KvBounds, type KvLimits, resolveKvLimits } from "@d-engine/kv";
import {
  DRIVER_DEFAULTS,
  type DriverOptions,
  WATCH_DEFAULTS,
  type WatchBounds,
} from "@d-engine/node";
import { parseEndpoints } from "@d-engine/rpc";
import { STORAGE_BOUNDS, STORAGE_DEFAULTS } from "@d-engine/storage";
import { isClusterPattern } from "./bootstrap/cluster-pattern.js";
import { type InitialCluster, parseInitialCluster } from "./bootstrap/initial-cluster.js";
import { ownNodeId } from "./bootstrap/own-member.js";
import type { JoinAs } from "./join/join-cluster.js";
import {
  SECURITY_DEFAULTS,
  SECURITY_RULES,
  type SecuritySettings,
  securityConflicts,
} from "./security/security-settings.js";
import {
  PLACE_DEFAULTS,
  PLACE_RULES,
  type PlaceSettings,
  placeConflicts,
  zoneProblem,
} from "./settings/place-settings.js";
import { logConflicts, roomConflicts } from "./settings/setting-conflicts.js";
import {
  DRIVER_RULES,
  JOIN_RULES,
  type StorageSettings,
  WATCH_RULES,
} from "./settings/setting-rules.js";
import { ROOM_DEFAULTS, ROOM_RULES, type RoomSettings } from "./settings/store-room.js";
import {
  PORT_DEFAULTS,
  PORT_RULES,
  type PortSettings,
  portConflicts,
} from "./wire/port-settings.js";

type RaftSettings = Omit<RaftOptions, "pendingReadsMax">;

/** Everything that can be set about a node, in one flat list. Each has a default. */
export interface EngineSettings
  extends RaftSettings,
    DriverOptions,
    KvBounds,
    RoomSettings,
    StorageSettings,
    WatchBounds,
    SecuritySettings,
    PortSettings,
    PlaceSettings {
  /** `host:port` at which others reach this node. Recorded when the data directory is made. */
  readonly address: string;
  /** The id of this node, from 1. Recorded when the data directory is made. */
  readonly nodeId: number;
  /**
   * All first members of a new cluster, this node among them: a record of id → `host:port`, the same as
   * text, `"1=host:port,2=host:port"`, or a pattern. `"node-{1..3}:9081"` stands for members 1 to 3, and
   * `{0..2}` too, as pods count from 0. Used when the data directory is made: afterwards the log rules.
   * A node that continues the pattern, such as node 4, joins them. `undefined` starts a cluster of one.
   */
  readonly initialCluster: InitialCluster | string | undefined;
  /**
   * Nodes of a running cluster that this node is to join, as a list of `host:port` or as
   * `"host:port,host:port"`. Used once, when the data directory is made. Not together with
   * `initialCluster`.
   */
  readonly join: readonly string[] | string | undefined;
  /** Whether a node that joins becomes a voter once it has caught up, or never. */
  readonly joinAs: JoinAs;
  /** Milliseconds that a node which joins tries to be taken in before it gives up. */
  readonly joinTimeoutMs: number;
  /** Tells two clusters with the same initial members apart; the same on all of them. */
  readonly clusterToken: string;
  /**
   * First members that are gone for good before there was a cluster, by their ids: a list of numbers, or
   * one as text, `"2,3"`. The others found it without them. Means nothing once the log has an entry.
   * `undefined`: all of them are needed once.
   */
  readonly foundWithout: readonly number[] | string | undefined;
}

/** Settings as given; a member given as `undefined` counts as absent. */
export type EngineSettingsInput = {
  readonly [K in Exclude<keyof EngineSettings, "nodeId">]?: EngineSettings[K] | undefined;
} & {
  /**
   * The id of this node, from 1. `"auto"` is the member of `initialCluster` whose address begins with the host
   * name of this machine, or with one of its IP addresses. Recorded when the data directory is made.
   * @defaultValue `"auto"` if `initialCluster` is a pattern, else 1
   */
  readonly nodeId?: number | "auto" | undefined;
};

const { pendingReadsMax: _, ...raftDefaults } = resolveRaftOptions();

/** What an engine runs with when it is not told otherwise; the CLI's help shows the same. */
export const ENGINE_DEFAULTS: EngineSettings = Object.freeze({
  ...raftDefaults,
  ...DRIVER_DEFAULTS,
  ...KV_LIMITS_DEFAULTS,
  ...ROOM_DEFAULTS,
  ...STORAGE_DEFAULTS,
  ...WATCH_DEFAULTS,
  ...SECURITY_DEFAULTS,
  ...PORT_DEFAULTS,
  ...PLACE_DEFAULTS,
  address: "127.0.0.1:9081",
  nodeId: 1,
  initialCluster: undefined,
  join: undefined,
  joinAs: "promotable",
  joinTimeoutMs: 60_000,
  clusterToken: "",
  foundWithout: undefined,
});

export interface JoinSettings {
  readonly endpoints: readonly string[];
  readonly joinAs: JoinAs;
  readonly timeoutMs: number;
}

/** Settings that were checked, sorted by who takes them. */
export interface ResolvedSettings extends PlaceSettings {
  readonly address: string;
  readonly nodeId: NodeId;
  readonly initialCluster: InitialCluster | undefined;
  /**
   * How the cluster is joined when the data directory is new, if it is. With `initialCluster` beside it, that was
   * a pattern which this node continues.
   */
  readonly join: JoinSettings | undefined;
  readonly clusterToken: string;
  readonly foundWithout: readonly NodeId[];
  readonly raft: RaftOptions;
  readonly driver: DriverOptions;
  readonly limits: KvLimits;
  readonly room: RoomSettings;
  readonly storage: StorageSettings;
  readonly watch: WatchBounds;
  readonly security: SecuritySettings;
  readonly ports: PortSettings;
}

/**
 * Fills in defaults and checks every field and the relations between them.
 *
 * @throws EngineError `INVALID_REQUEST`, naming every bad field at once
 */
export function resolveSettings(input: EngineSettingsInput = {}): ResolvedSettings {
  const given = Object.entries(input).filter(([, value]) => value !== undefined);
  const problems: string[] = [];
  for (const [name] of given) {
    if (!Object.hasOwn(ENGINE_DEFAULTS, name)) problems.push(unknownSetting(name));
  }
  const driver = pick(given, DRIVER_DEFAULTS);
  const storage = pick(given, STORAGE_DEFAULTS);
  const watch = pick(given, WATCH_DEFAULTS);
  const security = pick(given, SECURITY_DEFAULTS);
  checkFields(problems, security, SECURITY_RULES);
  problems.push(...problemsOf(securityConflicts(security)));
  const room = pick(given, ROOM_DEFAULTS);
  checkFields(problems, room, ROOM_RULES);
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
    problems.push(...problemsOf(roomConflicts(limits, storage)));
    problems.push(...problemsOf(portConflicts(ports, limits)));
  }
  if (problems.length > 0 || raft === undefined || limits === undefined || !id) {
    throw new EngineError("INVALID_REQUEST", `bad settings: ${[...new Set(problems)].join("; ")}`);
  }
  const frozen = {
    driver: Object.freeze(driver),
    room: Object.freeze(room),
    storage: Object.freeze(storage),
    watch: Object.freeze(watch),
    security: Object.freeze(security),
    ports: Object.freeze(ports),
  };
  const first = { initialCluster, foundWithout: Object.freeze(foundWithout) };
  const cluster = { nodeId: id, ...first, join, clusterToken, ...place };
  return Object.freeze({ address, ...cluster, raft, limits, ...frozen });
}

function unknownSetting(name: string): string {
  const meant = nearest(name, Object.keys(ENGINE_DEFAULTS));
  return `${name} is not a setting${meant === undefined ? "" : `, did you mean ${meant}?`}`;
}

function resolveNodeId(value: number): NodeId {
  try {
    return nodeId(value);
  } catch {
    const message = `bad node id: nodeId must be an integer from 1 to 2^32 - 1, got ${shownSetting(value)}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
}

/** @throws EngineError `INVALID_REQUEST` for what is no list of node ids */
function resolveIds(value: readonly number[] | string): readonly NodeId[] {
  const ids = typeof value === "string" ? value.split(",").filter((id) => id.trim() !== "") : value;
  if (Array.isArray(ids) && ids.every((id) => /^\s*[1-9]\d{0,9}\s*$/.test(String(id)))) {
    return ids.map((id) => resolveNodeId(Number(id)));
  }
  const message = `bad list of nodes: foundWithout must be ids as in 2,3, got ${shownSetting(value)}`;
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
      "join and initialCluster exclude each other: a node founds a cluster or joins one",
    );
  }
  try {
    const endpoints = parseEndpoints(typeof join === "string" ? join.split(",") : join);
    return { endpoints, joinAs, timeoutMs };
  } catch (error) {
    throw badJoin(`join: ${(error as Error).message}`);
  }
}

/** A node whose id continues the pattern of the first members is none of them, and joins them. */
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

/** The given fields among those of `defaults`. */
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
