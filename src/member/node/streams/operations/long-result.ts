import type { SessionResult, SessionScanEntry } from "../../../../wire/codec/session-message.ts";
import {
  sessionEntrySize,
  sessionValueSize,
} from "../../../../wire/codec/session-response-encoder.ts";

/** Maximum framing overhead of one part, in bytes. */
const frameBytes = 64;

/** The result of a read or scan, sent in as many parts as needed. */
export class LongResult {
  readonly id: number;
  /** Total size of the elements that have not been taken yet. */
  bytes: number;
  readonly #list: ResultList;
  #next = 0;

  /** `bytes` is the sum of `sessionValueSize` or `sessionEntrySize` over all elements. */
  constructor(id: number, list: ResultList, bytes: number) {
    this.id = id;
    this.#list = list;
    this.bytes = bytes;
  }

  /**
   * Returns the next part of at most `room` bytes, or `undefined` if nothing fits. With
   * `atLeastOne`, it returns the next element even if that is too large.
   */
  take(room: number, atLeastOne: boolean): SessionPart | undefined {
    const from = this.#next;
    const length = this.#list.elements.length;
    let bytes = frameBytes;
    let to = from;
    for (; to < length; to += 1) {
      const grown = bytes + this.#sizeAt(to);
      if (grown > room && !(atLeastOne && to === from)) break;
      bytes = grown;
    }
    if (to === from && from < length) return undefined;
    this.#next = to;
    this.bytes -= bytes - frameBytes;
    return { result: this.#part(from, to), bytes, last: to === length };
  }

  #sizeAt(at: number): number {
    const list = this.#list;
    return list.kind === "read"
      ? sessionValueSize(list.elements[at])
      : sessionEntrySize(list.elements[at] as SessionScanEntry);
  }

  #part(from: number, to: number): SessionResult {
    const { id } = this;
    const list = this.#list;
    const more = to < list.elements.length;
    if (list.kind === "read") {
      return { kind: "read", id, more, values: list.elements.slice(from, to) };
    }
    const { revision } = list;
    return { kind: "scan", id, more, entries: list.elements.slice(from, to), revision };
  }
}

/** The result of a read or scan, as immutable views into the store. */
export type ResultList =
  | { readonly kind: "read"; readonly elements: readonly (Uint8Array | undefined)[] }
  | {
      readonly kind: "scan";
      readonly elements: readonly SessionScanEntry[];
      readonly revision: number;
    };

export interface SessionPart {
  readonly result: SessionResult;
  readonly bytes: number;
  readonly last: boolean;
}
