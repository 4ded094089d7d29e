import { countWork } from "../../base/work.ts";
import { keyToString } from "../../wire/codec/key-string.ts";
import type { SessionMark } from "../../wire/codec/kv-command.ts";
import type { KvStore } from "./kv-store.ts";
import { OWN_LEASE_IDS_FROM } from "./leases/lease.ts";
import { refused } from "./leases/lease-store.ts";
import type { KvLimits } from "./limits.ts";
import type { WriteOutcome } from "./write-outcome.ts";

/**
 * Fast path for the two commands of a lock: the transaction of `encodeEnqueue`, and a delete. Either
 * may carry a session mark. Anything unusual or invalid takes the general path, which has the same
 * effect for every input that both accept.
 */
export class PlainLock {
  /** Whether the command that was read last is an enqueue, and not a delete. */
  isEnqueue = false;
  mark: SessionMark | undefined;
  #lease = 0;
  /** The offsets of the key, the key that must be absent, and the bounds of the counted range. */
  readonly #key: Slice = { from: 0, to: 0 };
  readonly #unless: Slice = { from: 0, to: 0 };
  readonly #start: Slice = { from: 0, to: 0 };
  readonly #end: Slice = { from: 0, to: 0 };
  #position = 0;

  /** Whether `bytes` is one of the two commands. If so, the other methods refer to it. */
  read(bytes: Uint8Array): boolean {
    this.isEnqueue = bytes[0] !== deleteTag;
    const isKnown = this.isEnqueue ? this.#readEnqueue(bytes) : this.#readDelete(bytes);
    this.mark = undefined;
    return isKnown && (this.#position === bytes.length || this.#readMark(bytes));
  }

  key(bytes: Uint8Array): string {
    return keyToString(bytes, this.#key.from, this.#key.to);
  }

  /** Whether the command is certain to pass the checks of its sizes. */
  isWithin({ keyBytesMax, txnOperationsMax }: KvLimits): boolean {
    if (this.#key.to - this.#key.from > keyBytesMax) return false;
    if (!this.isEnqueue) return true;
    const longest = Math.max(
      this.#unless.to - this.#unless.from,
      this.#start.to - this.#start.from,
      this.#end.to - this.#end.from,
    );
    return longest <= keyBytesMax && txnOperationsMax >= 2;
  }

  /** Does what `execute` does while authentication is off. */
  apply(store: KvStore, bytes: Uint8Array): WriteOutcome {
    const { mark } = this;
    const admission = mark && store.sessions.admit(mark, undefined);
    if (admission?.kind === "repeat") return admission.outcome;
    if (admission?.kind === "refuse") return refused(store, admission.refusal);
    const outcome = this.isEnqueue ? this.#enqueue(store, bytes) : this.#delete(store, bytes);
    if (mark !== undefined) store.sessions.record(mark, outcome);
    return outcome;
  }

  #enqueue(store: KvStore, bytes: Uint8Array): WriteOutcome {
    if (store.has(keyToString(bytes, this.#unless.from, this.#unless.to))) {
      const detail = { kind: "txn", succeeded: false, results: [] } as const;
      return { succeeded: false, revision: store.revision, existed: false, detail };
    }
    const key = this.key(bytes);
    const refusal = store.leases.attachRefusal(this.#lease, [key]);
    if (refusal !== undefined) return refused(store, refusal);
    const existed = store.set(key, noBytes, 0, 0, this.#lease);
    const count = store.records.count({
      from: keyToString(bytes, this.#start.from, this.#start.to),
      to: keyToString(bytes, this.#end.from, this.#end.to),
    });
    countWork("applying commands", 2);
    store.commit();
    const { revision } = store;
    const counted = { kind: "range", entries: [], count, more: false, revision } as const;
    const detail = { kind: "txn", succeeded: true, results: [{ kind: "put" }, counted] } as const;
    return { succeeded: true, revision, existed, detail };
  }

  #delete(store: KvStore, bytes: Uint8Array): WriteOutcome {
    const existed = store.remove(this.key(bytes));
    store.commit();
    return { succeeded: true, revision: store.revision, existed };
  }

  #readDelete(bytes: Uint8Array): boolean {
    this.#position = 0;
    const end = this.#number(bytes, deleteTag) + this.#position;
    return this.#slice(bytes, 0x0a, this.#key) && this.#position === end;
  }

  #readEnqueue(bytes: Uint8Array): boolean {
    if (bytes[0] !== kvCommandTagStart) return false;
    this.#position = 1;
    const end = this.#number(bytes, longTagEnd) + this.#position;
    if (this.#number(bytes, 0x0a) + this.#position !== end) return false;

    const compareEnd = this.#number(bytes, 0x0a) + this.#position;
    if (this.#number(bytes, 0x08) !== createRevisionTarget) return false;
    if (!this.#slice(bytes, 0x1a, this.#unless) || this.#position !== compareEnd) return false;

    const putEnd = this.#number(bytes, 0x12) + this.#position;
    if (this.#number(bytes, 0x0a) + this.#position !== putEnd) return false;
    if (!this.#slice(bytes, 0x0a, this.#key)) return false;
    this.#lease = this.#number(bytes, 0x18);
    if (!isLeaseId(this.#lease) || this.#position !== putEnd) return false;

    if (this.#number(bytes, 0x12) + this.#position !== end) return false;
    if (this.#number(bytes, 0x1a) + this.#position !== end) return false;
    if (!this.#slice(bytes, 0x0a, this.#start) || !this.#slice(bytes, 0x12, this.#end))
      return false;
    return this.#number(bytes, countOnlyTag) === 1 && this.#position === end;
  }

  #readMark(bytes: Uint8Array): boolean {
    if (bytes[this.#position++] !== sessionTagStart) return false;
    const end = bytes.length;
    if (this.#number(bytes, longTagEnd) + this.#position !== end) return false;
    const id = this.#number(bytes, 0x08);
    const sequence = this.#number(bytes, 0x10);
    const acknowledged = this.#position === end ? 0 : this.#number(bytes, 0x18);
    this.mark = { id, sequence, acknowledged };
    return isLeaseId(id) && acknowledged < sequence && this.#position === end;
  }

  /** Reads a field of bytes, which must not be empty. */
  #slice(bytes: Uint8Array, tag: number, slice: Slice): boolean {
    const length = this.#number(bytes, tag);
    if (!(length > 0 && this.#position + length <= bytes.length)) return false;
    slice.from = this.#position;
    this.#position += length;
    slice.to = this.#position;
    return true;
  }

  /** Reads `tag` and a shortest-form varint. Anything else gives `NaN`, which fails every check. */
  #number(bytes: Uint8Array, tag: number): number {
    if (bytes[this.#position++] !== tag) return Number.NaN;
    let value = 0;
    for (let scale = 1; scale <= 2 ** 49; scale *= 0x80) {
      const byte = bytes[this.#position++];
      if (byte === undefined || (byte === 0 && scale > 1)) break;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value <= Number.MAX_SAFE_INTEGER ? value : Number.NaN;
    }
    return Number.NaN;
  }
}

interface Slice {
  from: number;
  to: number;
}

function isLeaseId(id: number): boolean {
  return id >= 1 && id < OWN_LEASE_IDS_FROM;
}

const deleteTag = 0x12;
/** The tags of `WriteCommand.kv` and `WriteCommand.session` take two bytes, and share the second. */
const kvCommandTagStart = 0xaa;
const sessionTagStart = 0xb2;
const longTagEnd = 0x06;
const countOnlyTag = 0x30;
const createRevisionTarget = 1;
const noBytes = new Uint8Array(0);
