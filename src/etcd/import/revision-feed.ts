import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { type Event, type KeyValue, Watch, type WatchResponse } from "../../wire/proto/etcd.ts";
import { type EtcdClient, everyKey } from "./etcd-client.ts";
import { Notifier } from "./notifier.ts";

/** A change to one key in an etcd revision. */
export interface Change extends Event {
  readonly kv: KeyValue;
}

export interface Revision {
  readonly number: number;
  readonly changes: readonly Change[];
}

/** Reading pauses once this many bytes are buffered. etcd may compact unread changes meanwhile. */
const waitingBytesMax = 256 * 1024 * 1024;
const pauseMs = 500;

/** Delivers etcd's revisions in order and without gaps, reconnecting as needed. */
export class RevisionFeed {
  readonly #source: EtcdClient;
  readonly #bell: Notifier;
  readonly #waiting: Revision[] = [];
  #waitingBytes = 0;
  /** The next revision expected from etcd. */
  #next: number;
  #failure: unknown;
  #problem: string | undefined;
  #messages: { cancel(): void } | undefined;
  #isClosed = false;

  /** Starts at revision `next`. */
  constructor(source: EtcdClient, clock: Clock, next: number) {
    this.#source = source;
    this.#bell = new Notifier(clock);
    this.#next = next;
    void this.#run();
  }

  /** Why etcd is currently unreachable, if it is. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /**
   * Returns up to `max` revisions, or none if none arrive within `waitMs`.
   *
   * @throws EngineError `COMPACTED` if etcd has compacted the revisions, `PERMISSION_DENIED`
   */
  async take(max: number, waitMs: number): Promise<readonly Revision[]> {
    if (this.#waiting.length === 0 && this.#failure === undefined) await this.#bell.wait(waitMs);
    const taken = this.#waiting.splice(0, max);
    if (taken.length === 0 && this.#failure !== undefined) throw this.#failure;
    for (const revision of taken) this.#waitingBytes -= bytesOf(revision);
    this.#bell.notify();
    return taken;
  }

  /** Puts unused revisions back at the front of the feed. */
  giveBack(revisions: readonly Revision[]): void {
    this.#waiting.unshift(...revisions);
    for (const revision of revisions) this.#waitingBytes += bytesOf(revision);
  }

  close(): void {
    this.#isClosed = true;
    this.#messages?.cancel();
    this.#bell.notify();
  }

  async #run(): Promise<void> {
    while (!this.#isClosed && this.#failure === undefined) {
      try {
        await this.#watch();
      } catch (error) {
        if (isEngineError(error, "CLUSTER_UNAVAILABLE")) this.#problem = error.message;
        else this.#failure = error;
      }
      if (this.#failure === undefined) await this.#bell.wait(pauseMs);
    }
    this.#bell.notify();
  }

  /** Reads one watch stream until it ends. */
  async #watch(): Promise<void> {
    const messages = await this.#source.open(Watch.method.watch);
    this.#messages = messages;
    try {
      const startRevision = BigInt(this.#next);
      const value = { ...everyKey, startRevision };
      messages.send({ requestUnion: { case: "createRequest", value } });
      while (!this.#isClosed) {
        const event = await messages.next();
        if (event.kind === "failed") throw failureOf(event.failure);
        this.#problem = undefined;
        this.#add(event.message);
        while (this.#waitingBytes > waitingBytesMax && !this.#isClosed) {
          await this.#bell.wait(pauseMs);
        }
      }
    } finally {
      messages.cancel();
    }
  }

  #add({ canceled, compactRevision, cancelReason, events }: WatchResponse): void {
    if (canceled) {
      if (compactRevision !== 0n) throw compacted(this.#next, compactRevision);
      const isStale = this.#source.dropStaleToken(cancelReason);
      throw new EngineError(isStale ? "CLUSTER_UNAVAILABLE" : "PERMISSION_DENIED", cancelReason);
    }
    const byNumber = new Map<number, Change[]>();
    for (const event of events) {
      const change = event as Change;
      const number = Number(change.kv.modRevision);
      const changes = byNumber.get(number);
      if (changes === undefined) byNumber.set(number, [change]);
      else changes.push(change);
    }
    for (const [number, changes] of byNumber) {
      const revision = { number, changes };
      this.#waiting.push(revision);
      this.#waitingBytes += bytesOf(revision);
      this.#next = number + 1;
    }
    if (events.length > 0) this.#bell.notify();
  }
}

/** Converts a stream failure to an error. */
export function failureOf(failure: {
  readonly kind: string;
  readonly message: string;
}): EngineError {
  const code = "code" in failure ? (failure.code as EngineError["code"]) : "CLUSTER_UNAVAILABLE";
  return new EngineError(code, failure.message);
}

function compacted(next: number, oldest: bigint): EngineError {
  const message = `etcd has compacted the revisions after ${next - 1}: its history now starts at ${oldest}`;
  return new EngineError("COMPACTED", `${message}; restart the import in a new directory`);
}

/** Estimates a revision's memory use. */
function bytesOf({ changes }: Revision): number {
  return changes.reduce((sum, { kv }) => sum + kv.key.length + kv.value.length + 500, 0);
}
