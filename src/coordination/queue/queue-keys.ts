import { EngineError } from "../../base/errors.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import { recipePrefix, recipesRoot } from "../recipe-keys.ts";

const placesMax = 1_000_000;

/**
 * The key layout of one queue, under its recipe's prefix:
 * - `queue/LIMIT/ID`: one key per holder or waiter, ordered by create revision.
 * - `withdrawn/ID`: a marker for each caller that left while its key might still be created.
 * - `since/TOKEN`: when a holder that had to wait got its turn, in milliseconds since the epoch.
 *
 * The limit is part of the key, so a single transaction can detect callers that use a different
 * limit.
 */
export class QueueKeys {
  /** Number of concurrent holders: the first `limit` entries are the holders. */
  readonly limit: number;
  /** Prefix of all the queue's entries. */
  readonly queue: string;
  readonly #prefix: string;
  readonly #kind: string;
  readonly #name: string;

  /** @throws EngineError `INVALID_REQUEST` if the name or limit is invalid */
  constructor(kind: string, name: string, limit: number) {
    this.#prefix = recipePrefix(kind, name);
    this.#kind = kind;
    this.#name = name;
    if (!Number.isInteger(limit) || limit < 1 || limit > placesMax) {
      const what = `the limit of ${this.what} must be an integer from 1 to ${placesMax}`;
      throw new EngineError("INVALID_REQUEST", `${what}, got ${limit}`);
    }
    this.limit = limit;
    this.queue = `${this.#prefix}queue/${limit}/`;
  }

  /** The name used in messages, such as `lock "invoices"`. */
  get what(): string {
    return `${this.#kind} ${JSON.stringify(this.#name)}`;
  }

  get isLock(): boolean {
    return this.#kind === "lock";
  }

  /** Whether entries carry a value, as those of candidates do. */
  get hasValues(): boolean {
    return this.#kind === "election";
  }

  place(id: string): string {
    return `${this.queue}${id}`;
  }

  withdrawal(id: string): string {
    return `${this.#prefix}withdrawn/${id}`;
  }

  since(token: number): string {
    return `${this.#prefix}since/${token}`;
  }

  /** Key ranges of entries that use a different limit, which only a semaphore can have. */
  get others(): readonly KeySelection[] {
    if (this.#kind !== "semaphore") return [];
    return [
      { start: `${this.#prefix}queue/`, end: this.queue },
      // "0" is the character after "/".
      { start: `${this.#prefix}queue/${this.limit}0`, end: `${this.#prefix}queue0` },
    ];
  }

  /** Extracts the limit from a key in `others`. */
  limitOf(key: string): string {
    return key.slice(`${this.#prefix}queue/`.length).split("/", 1)[0] ?? "";
  }
}

/** The queue that an entry's key belongs to. */
export interface QueuePlaceKey {
  /** `lock`, `semaphore` or `election`. */
  readonly kind: string;
  readonly name: string;
  /** Number of concurrent holders: the first `limit` entries by create revision are the holders. */
  readonly limit: number;
}

/** Returns the key that `QueueKeys.since` gives the entry with the key `place`. */
export function sinceKeyOf(place: string, token: number): string {
  return place.replace(/queue\/\d+\/[^/]+$/, `since/${token}`);
}

/** Parses a key made by `QueueKeys.place`. Returns `undefined` for any other key. */
export function readPlaceKey(key: string): QueuePlaceKey | undefined {
  const parts = key.startsWith(recipesRoot) ? key.slice(recipesRoot.length).split("/") : [];
  const [kind, escaped, queue, limit, id, ...more] = parts;
  if (kind === undefined || escaped === undefined || queue !== "queue" || !id) return undefined;
  if (more.length > 0 || limit === undefined || !/^[1-9]\d{0,6}$/.test(limit)) return undefined;
  try {
    return { kind, name: decodeURIComponent(escaped), limit: Number(limit) };
  } catch (error) {
    // Any client can write keys that look like ours.
    if (error instanceof URIError) return undefined;
    throw error;
  }
}
