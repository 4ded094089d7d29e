import { EngineError } from "../../base/errors.ts";
import { recipePrefix } from "../../coordination/recipe-keys.ts";
import { LIVE } from "../../jobs/core/presence.ts";
import { sortable } from "../../jobs/core/sortable.ts";

/** The index that a job is in. `ready` holds BullMQ's waiting and prioritized jobs. */
export const INDEXES = [
  "active",
  "delayed",
  "completed",
  "ready",
  "failed",
  "waiting-children",
] as const;
export type Index = (typeof INDEXES)[number];

export const DEFAULT_PREFIX = "bull";

/** The keys of one queue. docs/internals/features.md describes the layout. */
export class QueueKeys {
  /** BullMQ's name for the queue: `PREFIX:NAME`. */
  readonly qualifiedName: string;
  readonly root: string;
  readonly index: Readonly<Record<Index, string>>;
  readonly meta: string;
  readonly lastId: string;
  readonly limiter: string;
  readonly wake: string;
  readonly events: string;
  readonly clients: string;
  readonly schedulers: string;

  constructor(qualifiedName: string) {
    this.qualifiedName = qualifiedName;
    const root = recipePrefix("bullmq", listedName(qualifiedName));
    this.root = root;
    const indexes = INDEXES.map((index) => [index, `${root}${index}/`]);
    this.index = Object.fromEntries(indexes) as Record<Index, string>;
    this.meta = `${root}meta`;
    this.lastId = `${root}last-id`;
    this.limiter = `${root}limiter`;
    this.wake = `${root}${LIVE}wake`;
    this.events = `${root}events/`;
    this.clients = `${root}client/`;
    this.schedulers = `${root}scheduler/`;
  }

  /** The key of something that the application has named. */
  of(kind: "job" | "data" | "scheduler" | "dedup" | "dedup-next", id: string): string {
    return `${this.root}${kind}/${escaped(id)}`;
  }

  /** The prefix of a job's logs and children, by the `extra` of its record. */
  extra(extra: string): string {
    return `${this.root}extra/${extra}/`;
  }

  metrics(state: string): string {
    return `${this.root}metrics/${state}/`;
  }
}

/** Returns the name by which operators know a queue. It leaves out the default prefix. */
export function listedName(qualifiedName: string): string {
  const [prefix, name] = splitLast(qualifiedName);
  return prefix === DEFAULT_PREFIX && name ? name : qualifiedName;
}

/** Splits `PREFIX:NAME` at its last colon. For the key of a job, see `splitJobKey`. */
export function splitLast(text: string): [string, string] {
  const at = text.lastIndexOf(":");
  return [text.slice(0, Math.max(0, at)), text.slice(at + 1)];
}

/** Makes a name safe as one part of a key. */
export function escaped(name: string): string {
  try {
    return encodeURIComponent(name);
  } catch (cause) {
    throw new EngineError("INVALID_REQUEST", "an id contains an unpaired surrogate", { cause });
  }
}

/** Returns the key part for a time or a priority. Fractions round up, so no job starts early. */
export function sortKey(value: number, what: string): string {
  if (typeof value === "number" && Number.isFinite(value)) {
    return sortable(Math.min(Math.max(0, Math.ceil(value)), Number.MAX_SAFE_INTEGER));
  }
  throw new EngineError("INVALID_REQUEST", `${what} must be a finite number, got ${String(value)}`);
}
