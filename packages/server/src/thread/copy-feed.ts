import { type KvRecord, type KvStateMachine, type KvView, recordValue } from "@d-engine/kv";
import { type CopyMessage, DELETED, NOT_COPIED } from "./thread-messages.js";

/** Target size of one message. A larger revision is still sent whole. */
const copiedBytesMax = 256 * 1024;
/** Maximum unacknowledged bytes. Beyond this limit, only the applied revision number is sent. */
const unackedBytesMax = 8 * 1024 * 1024;
/** The overhead of one change, on top of its key and value. */
const changeBytes = 64;

interface Filling {
  readonly kind: "filling";
  readonly view: KvView;
  readonly after: string | undefined;
}

interface Following {
  readonly kind: "following";
  readonly revision: number;
}

type Position = Filling | Following;

/**
 * Replicates a store to another thread: first the contents of a snapshot view, then each revision
 * from the history. If the other thread is not reading, nothing is buffered. The feed resumes
 * later, or starts over if the history has been compacted past its position.
 */
export class CopyFeed {
  readonly #store: KvStateMachine;
  #position: Position;
  #isNew = true;
  #unackedBytes = 0;
  /** The applied revision last reported to the other thread. */
  #reportedRevision = -1;

  constructor(store: KvStateMachine) {
    this.#store = store;
    this.#position = { kind: "filling", view: store.view(), after: undefined };
  }

  /** Whether there are changes to send and the other thread has capacity for them. */
  get hasMore(): boolean {
    if (this.#unackedBytes >= unackedBytesMax) return false;
    const position = this.#position;
    return position.kind === "filling" || position.revision !== this.#store.revision;
  }

  /** Records that the other thread has consumed `bytes`. */
  taken(bytes: number): void {
    this.#unackedBytes -= bytes;
  }

  /**
   * Returns the next update for the other thread's copy. Send it before any response, so that no
   * response is newer than the copy.
   */
  take(): CopyMessage | undefined {
    const applied = this.#store.revision;
    if (!this.hasMore && applied === this.#reportedRevision) return undefined;
    const changes = new Changes(this.#store);
    if (this.hasMore) this.#collect(changes);
    const position = this.#position;
    const revision = position.kind === "filling" ? undefined : position.revision;
    const message = changes.message({ isNew: this.#isNew, revision, applied });
    if (changes.bytes > 0) this.#isNew = false;
    this.#reportedRevision = applied;
    this.#unackedBytes += changes.bytes;
    return message;
  }

  #collect(changes: Changes): void {
    const store = this.#store;
    let position = this.#position;
    if (position.kind === "following" && position.revision + 1 < store.oldestEventRevision) {
      this.#isNew = true;
      position = { kind: "filling", view: store.view(), after: undefined };
    }
    if (position.kind === "filling") position = filled(changes, position);
    // If history was compacted while the view was being sent, the next message starts over.
    if (position.kind === "following" && position.revision + 1 >= store.oldestEventRevision) {
      position = followed(changes, position, store);
    }
    this.#position = position;
  }
}

function filled(changes: Changes, { view, after: from }: Filling): Position {
  let after = from;
  let isWhole = true;
  view.walk((key, record) => {
    isWhole = changes.bytes < copiedBytesMax;
    if (!isWhole) return false;
    changes.add(key, record);
    after = key;
    return true;
  }, from);
  return isWhole
    ? { kind: "following", revision: view.revision }
    : { kind: "filling", view, after };
}

function followed(changes: Changes, from: Following, store: KvStateMachine): Position {
  let { revision } = from;
  let isWhole = true;
  store.events(revision + 1, undefined, (event) => {
    isWhole = event.revision === revision || changes.bytes < copiedBytesMax;
    if (!isWhole) return false;
    changes.add(event.key, event.record);
    revision = event.revision;
    return true;
  });
  return { kind: "following", revision: isWhole ? store.revision : revision };
}

/** A batch of key changes. All values share one array, which is much cheaper to send. */
class Changes {
  readonly #keys: string[] = [];
  readonly #lengths: number[] = [];
  readonly #values: Uint8Array[] = [];
  #valueBytes = 0;
  readonly #store: KvStateMachine;
  bytes = 0;

  constructor(store: KvStateMachine) {
    this.#store = store;
  }

  add(key: string, record: KvRecord | undefined): void {
    this.#keys.push(key);
    this.bytes += changeBytes + key.length;
    if (record === undefined) {
      this.#lengths.push(DELETED);
      return;
    }
    if (this.#store.mayExpireByWallClock(record.lease)) {
      this.#lengths.push(NOT_COPIED);
      return;
    }
    const value = recordValue(record);
    this.#lengths.push(value.length);
    this.#values.push(value);
    this.#valueBytes += value.length;
    this.bytes += value.length;
  }

  message(facts: Pick<CopyMessage, "isNew" | "revision" | "applied">): CopyMessage {
    const values = new Uint8Array(this.#valueBytes);
    let at = 0;
    for (const value of this.#values) {
      values.set(value, at);
      at += value.length;
    }
    const { bytes } = this;
    return { kind: "copy", ...facts, keys: this.#keys, lengths: this.#lengths, values, bytes };
  }
}
