import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { VERSIONS, versionsBefore } from "../releases.mjs";
import type { Removal } from "./removed-on-purpose.ts";

/**
 * Maps what users type, scrape or send to its meaning. If the meaning is a list, all of its items
 * must stay and more may be added.
 */
export type SurfaceList = Readonly<Record<string, string | readonly string[]>>;

/** Every list, and the effect that losing an entry has on users. */
export const LISTS = {
  commands: "command lines that use it fail or behave differently",
  settings: "a node with that setting fails to start or behaves differently",
  documented: "instructions in the released docs no longer work",
  errors: "programs that match on it mishandle the error",
  events: "programs that listen for it miss it or cannot parse it",
  pages: "probes, scripts and proxies that request it fail",
  metrics: "dashboards and alerts that use it fall silent",
  outputs: "scripts that read it from the command's output break",
  etcd: "programs and probes that use the etcd HTTP API fail",
  grpc: "clients that call it get UNIMPLEMENTED",
  local: "scripts that run it against a data directory fail, or cannot read its output",
  schedules: "scripts that read schedules from the console fail",
  queues: "scripts and alerts that inspect or change job queues fail",
  listings: "scripts and alerts that read locks, schedules, processes or backups fail",
  proto:
    "clients that were built from the released .proto files break, on the wire or when compiled",
} as const;

export type ListName = keyof typeof LISTS;

/** Prefix of the constraint that an option conflicts with another. */
export const NOT_WITH = "not with ";
/** The constraint that an option is mandatory. */
export const MUST_BE_GIVEN = "must be given";

/** Lists removed entries, changed entries and new constraints. Additions are allowed. */
export function findLosses(released: SurfaceList, today: SurfaceList): string[] {
  const gone = Object.entries(released).flatMap(([entry, was]) => {
    const is = today[entry];
    if (typeof was === "string" || !Array.isArray(is)) {
      return is === was ? [] : [`${entry}: was ${shown(was)}, ${nowIs(is)}`];
    }
    const lost = was.filter((part) => !isDemand(part) && !isAmong(is, part));
    return lost.length === 0 ? [] : [`${entry}: lost ${shown(lost)}`];
  });
  return [...gone, ...findNewDemands(released, today)];
}

/** Finds new conflicts and mandatory options that break a previously valid command line. */
function findNewDemands(released: SurfaceList, today: SurfaceList): string[] {
  return Object.entries(today).flatMap(([entry, is]) => {
    const command = entry.slice(0, entry.lastIndexOf(" "));
    const was = released[entry] ?? [];
    if (typeof is === "string" || released[command] === undefined) return [];
    const added = is.filter((part) => {
      if (!isDemand(part) || was.includes(part)) return false;
      if (part === MUST_BE_GIVEN) return true;
      const other = `${command} ${part.slice(NOT_WITH.length)}`;
      return released[entry] !== undefined && released[other] !== undefined;
    });
    return added.length === 0 ? [] : [`${entry}: is now ${shown(added)}`];
  });
}

function isDemand(part: string): boolean {
  return part === MUST_BE_GIVEN || part.startsWith(NOT_WITH);
}

/**
 * Returns a test's failure messages: each unintended loss with its effect on users, and each listed
 * removal that matches no loss or gives no reason.
 */
export function complaints(
  list: ListName,
  losses: readonly string[],
  removals: readonly Removal[],
): string[] {
  const meant = removals.filter((removal) => removal.list === list);
  const silenced = new Set(meant.map(({ loss }) => loss));
  return [
    ...losses.filter((loss) => !silenced.has(loss)).map((loss) => `${loss}; ${LISTS[list]}`),
    ...meant
      .filter(({ loss }) => !losses.includes(loss))
      .map(
        ({ loss }) => `removed-on-purpose.ts has an entry that matches no loss of ${list}: ${loss}`,
      ),
    ...meant
      .filter(({ reason }) => reason.trim() === "")
      .map(({ loss }) => `removed-on-purpose.ts gives no reason for this loss of ${list}: ${loss}`),
  ];
}

/** The entries that differ from the previous release. `null` marks a removed entry. */
export type ListChanges = Readonly<Record<string, SurfaceList[string] | null>>;

/**
 * The complete list of a release; empty if the list did not exist yet. `released` has a folder for each
 * release, which holds only what that release changed.
 */
export function readReleased(released: string, version: string, list: ListName): SurfaceList {
  const changes = [...versionsBefore(version), version].flatMap((each) => {
    const file = join(released, each, `${list}.json`);
    return existsSync(file) ? [JSON.parse(readFileSync(file, "utf8")) as ListChanges] : [];
  });
  return applyChanges(changes);
}

/** Builds a list from the changes of successive releases, oldest first. */
export function applyChanges(changes: readonly ListChanges[]): SurfaceList {
  const entries = Object.entries(Object.assign({}, ...changes) as ListChanges);
  return Object.fromEntries(entries.filter(([, value]) => value !== null)) as SurfaceList;
}

/** The changes that turn `before` into `after`, sorted by entry. */
export function changesBetween(before: SurfaceList, after: SurfaceList): ListChanges {
  const changed = Object.keys({ ...before, ...after })
    .filter((entry) => !isDeepStrictEqual(before[entry], after[entry]))
    .sort();
  return Object.fromEntries(changed.map((entry) => [entry, after[entry] ?? null]));
}

/** The losses of `today` against each of these releases. A loss that several share is listed once. */
export function findReleasedLosses(
  released: string,
  list: ListName,
  today: SurfaceList,
  versions: readonly string[] = VERSIONS,
): string[] {
  const losses = versions.flatMap((version) =>
    findLosses(readReleased(released, version, list), today),
  );
  return [...new Set(losses)];
}

/** Whether `part` is still present. A `null` on either side matches any type. */
function isAmong(is: readonly string[], part: string): boolean {
  if (is.includes(part)) return true;
  const [, field] = /^(.*: )(?:null|\w+)$/.exec(part) ?? [];
  if (field === undefined) return false;
  if (part === `${field}null`) return is.some((one) => one.startsWith(field));
  return is.includes(`${field}null`);
}

function nowIs(is: SurfaceList[string] | undefined): string {
  return is === undefined ? "is gone" : `is now ${shown(is)}`;
}

function shown(is: SurfaceList[string]): string {
  return typeof is === "string" ? `"${is}"` : is.map((part) => `"${part}"`).join(", ");
}
