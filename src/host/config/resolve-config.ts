import { isClusterPattern } from "../../member/server/bootstrap/cluster-pattern.ts";
import { parseInitialCluster } from "../../member/server/bootstrap/initial-cluster.ts";
import { ENGINE_DEFAULTS, resolveSettings } from "../../member/server/settings/options.ts";
import { settingConflicts } from "../../member/server/settings/setting-conflicts.ts";
import type { SettingConflict } from "../../raft/options.ts";
import { withEtcdDefaults } from "../etcd-limits.ts";
import { resolvePort } from "../node-port.ts";
import { ConfigError, type ConfigOrigin, type ConfigProblem } from "./config-error.ts";
import { isDuration } from "./duration.ts";
import { suggestPath } from "./find-key.ts";
import type { Given } from "./given.ts";
import { readDuration, readValue } from "./read-value.ts";
import { CONFIG_DEFAULTS, type ConfigSetting, SETTINGS, settingNamed } from "./schema.ts";
import type { ConfigName, ConfigValues } from "./setting-table.ts";

const shownMax = 80;

/** A parsed value and its source. */
export interface SourcedValue {
  readonly value: unknown;
  /** The setting's name as written in its source. */
  readonly key: string;
  readonly origin: ConfigOrigin;
  readonly source: string;
}

/** The valid, explicitly set values, each from its highest-priority source. */
export type SourcedValues = ReadonlyMap<ConfigName, SourcedValue>;

/** Maximum number of problems to list. Any others are only counted. */
const problemsMax = 100;

/**
 * Merges the sources, with later ones winning. Validates every value, even overridden ones, and
 * then the constraints between settings. Unknown keys are errors rather than warnings, so that a
 * misspelled timeout setting does not go unnoticed until an outage.
 *
 * @throws ConfigError listing all problems
 */
export function resolveConfig(sources: readonly (readonly Given[])[]): SourcedValues {
  const values = new Map<ConfigName, SourcedValue>();
  const bad = new Set<string>();
  const problems: ConfigProblem[] = [];
  let more = 0;
  for (const source of sources) {
    const here = new Map<ConfigName, Given>();
    for (const given of source) {
      if (problems.length >= problemsMax) more++;
      else problems.push(...take(given, here, values, bad));
    }
  }
  problems.push(...conflictProblems(values, bad));
  if (problems.length === 0) problems.push(...remainingProblems(values));
  if (problems.length > 0) throw new ConfigError(problems, more);
  return values;
}

/** Parses one value and stores it in `values`, or returns its problems. */
function take(
  given: Given,
  here: Map<ConfigName, Given>,
  values: Map<ConfigName, SourcedValue>,
  bad: Set<string>,
): ConfigProblem[] {
  const { key, origin, source, meaning } = given;
  if (meaning.kind !== "setting") return [misnamed(given)];
  const { setting, upstream } = meaning;
  const before = here.get(setting.name);
  here.set(setting.name, given);
  if (before !== undefined) {
    bad.add(setting.name);
    const problem = `is already set by ${before.key} (${before.source})`;
    return [{ ...locationOf(given), value: undefined, problem, fix: "remove one of them" }];
  }
  const reading =
    given.text && isDuration(setting.name)
      ? readDuration(setting.rule, String(given.raw))
      : readValue(setting.rule, given.raw, given.text, upstream?.values);
  if ("problem" in reading) {
    bad.add(setting.name);
    const fix = upstream?.note === undefined ? reading.fix : `${reading.fix}; ${upstream.note}`;
    const value = shownValue(setting, given.raw);
    return [{ ...locationOf(given), value, problem: reading.problem, fix }];
  }
  values.set(setting.name, { value: reading.value, key, origin, source });
  return [];
}

function misnamed(given: Given): ConfigProblem {
  const place = { ...locationOf(given), value: undefined };
  switch (given.meaning.kind) {
    case "refused":
      return {
        ...place,
        problem: "is a setting of d-engine for Rust that has no equivalent here",
        fix: `remove it; ${given.meaning.instead}`,
      };
    case "section":
      return { ...place, problem: "is a section, not a value", fix: "set the keys inside it" };
    default: {
      const near = suggestionFor(given);
      const all = '"d-engine config defaults" lists all settings';
      const fix = near === undefined ? `remove or correct it; ${all}` : `did you mean ${near}?`;
      return { ...place, problem: "is not a setting", fix };
    }
  }
}

/** Suggests a similarly named setting, spelled as it would be in the same source. */
function suggestionFor({ path, origin }: Given): string | undefined {
  const near = suggestPath(path);
  const setting = SETTINGS.find((one) => one.path === near);
  if (origin === "option") return setting?.name;
  if (origin === "environment") return setting?.variable;
  return near;
}

function locationOf({
  key,
  origin,
  source,
}: Given): Pick<ConfigProblem, "key" | "origin" | "source"> {
  return { key, origin, source };
}

/** Returns the settings that are set, and the limits that follow from them. */
function givenValues(values: SourcedValues): Partial<ConfigValues> {
  return withEtcdDefaults(
    Object.fromEntries([...values].map(([name, { value }]) => [name, value])),
  );
}

/** Returns all settings, with defaults for those that are not set. */
export function mergedValues(values: SourcedValues): ConfigValues {
  const given = givenValues(values);
  const nodeId = isClusterPattern(given.initialCluster) ? "auto" : CONFIG_DEFAULTS.nodeId;
  // An unset lease duration is derived from the election timeout and so never conflicts with it.
  return { ...CONFIG_DEFAULTS, nodeId, leaseDurationMs: 0, ...given };
}

function conflictProblems(values: SourcedValues, bad: ReadonlySet<string>): ConfigProblem[] {
  const merged = mergedValues(values);
  const conflicts: SettingConflict[] = settingConflicts(merged);
  if (merged.join !== undefined && merged.initialCluster !== undefined) {
    conflicts.push({
      settings: ["join", "initialCluster"],
      problem: "are mutually exclusive",
      fix: "a node either bootstraps a cluster or joins one, so remove one of them",
    });
  }
  return conflicts
    .filter(({ settings }) => !settings.some((name) => bad.has(name)))
    .map((conflict) => conflictProblem(conflict, values));
}

/** Describes a conflict between settings, giving each one's TOML key and source. */
function conflictProblem(conflict: SettingConflict, values: SourcedValues): ConfigProblem {
  const involved = conflict.settings.map((name) => settingNamed(name)!);
  const inFile = (text: string): string =>
    involved.reduce((result, { name, key }) => result.replaceAll(name, key), text);
  const given = involved.filter(({ name }) => values.has(name));
  const places = involved.map((setting) => `${setting.key}: ${sourceOf(setting, values)}`);
  return {
    key: given.map(({ path }) => path).join(", "),
    value: undefined,
    origin: originOf(given.map(({ name }) => values.get(name)?.origin)),
    source: places.join(", "),
    problem: `conflict: ${inFile(conflict.problem)}`,
    fix: inFile(conflict.fix),
  };
}

function sourceOf({ name }: ConfigSetting, values: SourcedValues): string {
  const placed = values.get(name);
  if (placed === undefined) return "default";
  return placed.origin === "file" ? placed.source : placed.key;
}

/** Attributes a problem to the command line only if every value involved came from there. */
function originOf(origins: readonly (ConfigOrigin | undefined)[]): ConfigOrigin {
  const [first = "default"] = origins;
  return origins.every((origin) => origin === "commandLine") ? "commandLine" : first;
}

/** Runs the engine's own validation, so that the engine accepts any configuration that passes. */
function remainingProblems(values: SourcedValues): ConfigProblem[] {
  const given = givenValues(values);
  const settings = Object.entries(given).filter(([name]) => Object.hasOwn(ENGINE_DEFAULTS, name));
  try {
    const { nodeId, address } = resolvePort({ ...given, nodeId: anyNodeId(mergedValues(values)) });
    resolveSettings({ ...Object.fromEntries(settings), nodeId, address });
    return [];
  } catch (error) {
    const places = [...values.values()].map(({ origin }) => origin);
    const key = "the combined settings";
    const fix = "correct the named settings";
    const problem = `are invalid: ${(error as Error).message}`;
    return [{ key, value: undefined, origin: originOf(places), source: "all", problem, fix }];
  }
}

/** Resolves `auto` to the first member, so that settings can be checked on any machine. */
function anyNodeId({ nodeId, initialCluster }: ConfigValues): number | "auto" {
  if (nodeId !== "auto" || initialCluster === undefined) return nodeId;
  const cluster =
    typeof initialCluster === "string" ? parseInitialCluster(initialCluster) : initialCluster;
  return Number(Object.keys(cluster)[0]);
}

/**
 * Formats a value for an error message: masks secrets, truncates strings and summarizes objects.
 */
function shownValue(setting: ConfigSetting, raw: unknown): string {
  if (setting.secret) return "(not shown)";
  const text = plainly(raw);
  return text.length > shownMax ? `${text.slice(0, shownMax)}…` : text;
}

function plainly(raw: unknown): string {
  switch (typeof raw) {
    case "string":
      return JSON.stringify(raw.slice(0, shownMax + 1));
    case "object":
      if (raw === null) return "null";
      if (raw instanceof Date) return "a date";
      return Array.isArray(raw) ? `a list of ${raw.length}` : "a table";
    case "function":
    case "symbol":
      return `a ${typeof raw}`;
    default:
      return String(raw);
  }
}
