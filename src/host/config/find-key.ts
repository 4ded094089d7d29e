import { nearest } from "../../base/nearest.ts";
import { type ConfigSetting, SETTINGS, settingNamed } from "./schema.ts";
import { snakeCase } from "./setting-table.ts";
import { UPSTREAM_KEYS, UPSTREAM_REFUSED, type UpstreamKey } from "./upstream-keys.ts";

/** The result of looking up a key from a file or the environment. */
export type KeyMeaning =
  | { readonly kind: "setting"; readonly setting: ConfigSetting; readonly upstream?: UpstreamKey }
  | { readonly kind: "section" }
  /** A key from the Rust implementation that has no equivalent here. */
  | { readonly kind: "refused"; readonly instead: string }
  | { readonly kind: "unknown" };

const byPath = new Map(SETTINGS.map((setting) => [setting.path, setting]));
const known: readonly string[] = [...byPath.keys(), ...Object.keys(UPSTREAM_KEYS)];
const sections = new Set(
  [...known, ...Object.keys(UPSTREAM_REFUSED)].flatMap((path) => {
    const parts = path.split(".");
    return parts.slice(1).map((_, at) => parts.slice(0, at + 1).join("."));
  }),
);

/** Looks up a dotted key such as `raft.election.election_timeout_ms`. */
export function findKey(path: string): KeyMeaning {
  const setting = byPath.get(path);
  if (setting !== undefined) return { kind: "setting", setting };
  if (Object.hasOwn(UPSTREAM_KEYS, path)) {
    const upstream = UPSTREAM_KEYS[path]!;
    return { kind: "setting", setting: settingNamed(upstream.name)!, upstream };
  }
  if (Object.hasOwn(UPSTREAM_REFUSED, path)) {
    return { kind: "refused", instead: UPSTREAM_REFUSED[path]! };
  }
  return { kind: sections.has(path) ? "section" : "unknown" };
}

/** Returns the path of the setting that the user most likely meant by an unknown key. */
export function suggestPath(path: string): string | undefined {
  const key = snakeCase(path.slice(path.lastIndexOf(".") + 1));
  const misplaced = SETTINGS.find(
    (setting) => setting.key === key || snakeCase(setting.name) === key,
  );
  if (misplaced !== undefined) return misplaced.path;
  const [begun, another] = known.filter((one) => one.startsWith(`${path}_`));
  if (begun !== undefined && another === undefined) return begun;
  const near = nearest(path, known);
  if (near !== undefined) return near;
  const nearKey = nearest(
    key,
    SETTINGS.map((setting) => setting.key),
  );
  return SETTINGS.find((setting) => setting.key === nearKey)?.path;
}
