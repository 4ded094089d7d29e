/*
 * Names hold all that listing, scheduling and retention need, so there is no index that could
 * disagree with the objects. Every name has the same stem, and one of these endings:
 *
 *     d-engine-20270105T120000.000Z-LINE-AUTHOR-r42.3
 *         .snapshot[.enc]                   a full backup
 *         .SERIES.POSITION.start[.enc]      where the pieces after the same stem's backup begin
 *         .SERIES.FROM.TO.LEVEL.log[.enc]   a piece: the commands between two positions
 *         .40.quiet                         the same stem's backup has no writes after this revision
 *         .PLACE.POLICY.home                the author's directory writes this line, which has no
 *                                           writes of its own up to the stem's revision
 *         .OTHER.42.3.GENERATION.RELATION   a link to a revision of another line
 *         .PARENT.RESTORED_AT.origin        written up to 0.6.0; version 0.4.0 has it instead of links
 *         .alive                            this store still ran after another one took its place
 *
 * A line is one history of writes. A cluster's first line has the cluster's id, and its later ones
 * add "_" and eight hex digits. A transient piece has an extra 0 before its level.
 *
 * A series is an unbroken run of one log. A position is a log index and a hash of that entry, so
 * pieces of two histories never link up. Files and objects with any other name are never read or
 * deleted.
 */
import { assertNever } from "../../../base/invariant.ts";

/** The fields that all names have. */
export interface BackupFacts {
  /** In Unix milliseconds. A backup or piece has the writes up to this time. */
  readonly atMs: number;
  readonly line: string;
  /**
   * Eight hex digits that identify the data directory that took the backup. The cluster id is not
   * enough, because clusters with the same initial members and token share it.
   */
  readonly author: string;
  /** The object reaches at least this revision of the store, and of its users and roles. */
  readonly revision: number;
  readonly authRevision: number;
  readonly isEncrypted: boolean;
}

/** The log up to and including one entry. */
export interface LogPosition {
  readonly index: number;
  /** Eight hex digits of the entry's hash. */
  readonly tag: string;
}

/** The relation of one line to another (rule: backup-succession). */
export interface Link {
  /**
   * - `continues`: it began with the other line's writes up to `upTo`.
   * - `replaces`: it went back to an earlier state, when the other line had reached `upTo`.
   * - `follows`: like `replaces`, but the other line may be of an unrelated store.
   * - `rejects`: an operator chose it over the other line.
   */
  readonly relation: "continues" | "replaces" | "follows" | "rejects";
  readonly other: string;
  readonly upTo: Progress;
  /** Higher than that of every link that its writer had listed. */
  readonly generation: number;
}

/** The fields in the ending of a name. */
export type Ending =
  | { readonly kind: "backup" }
  | { readonly kind: "start"; readonly series: string; readonly position: LogPosition }
  | {
      readonly kind: "piece";
      readonly series: string;
      readonly from: LogPosition;
      readonly to: LogPosition;
      /** How many times the commands in it have been merged. */
      readonly level: number;
      /** Whether it changes nothing that a restore would bring back (`BackedUpNode.hasWrites`). */
      readonly isTransient: boolean;
    }
  | { readonly kind: "quiet"; readonly since: number }
  | { readonly kind: "home"; readonly place: string; readonly policy: string }
  | ({ readonly kind: "link" } & Link)
  | { readonly kind: "origin"; readonly parent: string | undefined; readonly restoredAtMs: number }
  | { readonly kind: "alive" };

/** An object in a directory or bucket. */
export type Stored<Kind extends Ending["kind"] = Ending["kind"]> = BackupFacts &
  Extract<Ending, { readonly kind: Kind }> & { readonly name: string; readonly bytes: number };

export type StoredBackup = Stored<"backup">;
export type StoredPiece = Stored<"piece">;

export const BACKUP_NAME_START = "d-engine-";

const pattern =
  /^d-engine-(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d\.\d{3}Z)-([\w-]+)-([\da-f]{8})-r(\d+)\.(\d+)\.(.+?)(\.enc)?$/;

/** Describes an object that is about to be written. */
export function named<Kind extends Ending["kind"]>(
  facts: BackupFacts,
  ending: Ending & { readonly kind: Kind },
  bytes = 0,
): Stored<Kind> {
  const { atMs, line, author, revision, authRevision, isEncrypted } = facts;
  const name = `${stemOf(facts)}.${endingText(ending)}${isEncrypted ? ".enc" : ""}`;
  const common = { atMs, line, author, revision, authRevision, isEncrypted };
  return { ...common, ...ending, name, bytes } as Stored<Kind>;
}

export function stemOf({ atMs, line, author, revision, authRevision }: BackupFacts): string {
  const time = new Date(atMs).toISOString().replace(/[-:]/g, "");
  return `${BACKUP_NAME_START}${time}-${line}-${author}-r${revision}.${authRevision}`;
}

export function clusterOf(line: string): string {
  return line.replace(/_[\da-f]{8}$/, "");
}

export function positionText({ index, tag }: LogPosition): string {
  return `${index}_${tag}`;
}

function endingText(ending: Ending): string {
  switch (ending.kind) {
    case "backup":
      return "snapshot";
    case "start":
      return `${ending.series}.${positionText(ending.position)}.start`;
    case "piece": {
      const { series, from, to } = ending;
      const level = `${ending.isTransient ? "0" : ""}${ending.level}`;
      return `${series}.${positionText(from)}.${positionText(to)}.${level}.log`;
    }
    case "quiet":
      return `${ending.since}.quiet`;
    case "home":
      return `${ending.place}.${ending.policy}.home`;
    case "link": {
      const { other, upTo, generation, relation } = ending;
      return `${other}.${upTo.revision}.${upTo.authRevision}.${generation}.${relation}`;
    }
    case "origin":
      return `${ending.parent ?? "none"}.${ending.restoredAtMs}.origin`;
    case "alive":
      return "alive";
    default:
      return assertNever(ending);
  }
}

/** Returns `undefined` if `name` is not one of our names. */
export function parseName(name: string, bytes = 0): Stored | undefined {
  const match = pattern.exec(name);
  if (match === null) return undefined;
  const [, year, month, dayAndHour, minute, second, line = "", author = "", ...rest] = match;
  const atMs = Date.parse(`${year}-${month}-${dayAndHour}:${minute}:${second}`);
  const ending = parseEnding(rest[2]!);
  if (Number.isNaN(atMs) || ending === undefined) return undefined;
  const [revision, authRevision] = [Number(rest[0]), Number(rest[1])];
  const facts = { atMs, line, author, revision, authRevision };
  return { ...facts, isEncrypted: rest[3] !== undefined, ...ending, name, bytes };
}

function parseEnding(text: string): Ending | undefined {
  if (text === "snapshot") return { kind: "backup" };
  if (text === "alive") return { kind: "alive" };
  const [first = "", second = "", third = "", fourth = "", fifth] = text.split(".");
  if (/^\d+\.quiet$/.test(text)) return { kind: "quiet", since: Number(first) };
  if (/^([\da-f]{8}\.){2}home$/.test(text)) return { kind: "home", place: first, policy: second };
  if (/^[\w-]+(\.\d{1,16}){3}\.(continues|replaces|follows|rejects)$/.test(text)) {
    const upTo = { revision: Number(second), authRevision: Number(third) };
    const relation = fifth as Link["relation"];
    return { kind: "link", relation, other: first, upTo, generation: Number(fourth) };
  }
  if (/^[\w-]+\.\d+\.origin$/.test(text)) {
    const parent = first === "none" ? undefined : first;
    return { kind: "origin", parent, restoredAtMs: Number(second) };
  }
  if (/^[\da-f]{8}\.\d+_[\da-f]{8}\.start$/.test(text)) {
    return { kind: "start", series: first, position: parsePosition(second) };
  }
  if (!/^[\da-f]{8}(\.\d+_[\da-f]{8}){2}\.\d+\.log$/.test(text)) return undefined;
  const [from, to] = [parsePosition(second), parsePosition(third)];
  if (from.index >= to.index) return undefined;
  const isTransient = /^0\d/.test(fourth);
  return { kind: "piece", series: first, from, to, level: Number(fourth), isTransient };
}

function parsePosition(text: string): LogPosition {
  const [index, tag = ""] = text.split("_");
  return { index: Number(index), tag };
}

/** The state that an object or a store has reached. */
export type Progress = Pick<BackupFacts, "revision" | "authRevision">;

export const NO_PROGRESS: Progress = { revision: 0, authRevision: 0 };

/** Orders the states of one store. Unlike their times, this does not depend on a clock. */
export function compareProgress(a: Progress, b: Progress): number {
  return a.revision - b.revision || a.authRevision - b.authRevision;
}
