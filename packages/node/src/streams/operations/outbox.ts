import { encodeSessionResponse, type SessionResult, sessionResultSize } from "@d-engine/codec";
import { type Clock, countWork } from "@d-engine/core";
import { Fifo } from "../../driver/fifo.js";
import type { LongResult } from "./long-result.js";

/** Bytes of one answer, above which it is sent and another begun. */
export const responseBytesMax = 1024 * 1024;

export interface OutboxSetup {
  readonly clock: Pick<Clock, "defer" | "soon">;
  /** Bytes handed to the connection and not taken by it; beyond, results wait here. */
  readonly unsentBytesMax: number;
  /** Hands one message over; calls back when the connection has taken it. */
  write(bytes: Uint8Array, taken: () => void): void;
  /** How many operations are not answered in full, those whose results wait here among them. */
  unanswered(): number;
  /** The operation is answered in full, in what was written last. */
  answered(id: number): void;
  /** Called when bytes of answers were taken in, sent or taken by the connection. */
  changed(): void;
  /** Called when the reader falls behind (`true`) and when it has caught up. */
  behind(isBehind: boolean): void;
}

/**
 * The answers of one stream on their way out. What gathers within one turn of the event loop
 * leaves as one message, or as a few of at most `responseBytesMax`: a group commit ends thousands
 * of writes at once. The last result that the client waits for has nothing to wait for, and leaves before
 * the turn has ended. Short results overtake the parts of long ones.
 *
 * Holds as many results as operations may be unanswered. Whoever adds answers to reads looks at
 * `unreadBytes` first.
 */
export class Outbox {
  readonly #setup: OutboxSetup;
  readonly #short = new Fifo<SessionResult>();
  readonly #long = new Fifo<LongResult>();
  #pong: number | undefined;
  #draining = false;
  #unsentBytes = 0;
  /** Of results that wait here, but for those of writes, which are small. */
  #waitingBytes = 0;
  #scheduled = false;
  #behind = false;
  #closed = false;
  readonly #flushTurn = (): void => {
    this.#scheduled = false;
    this.flush();
  };

  constructor(setup: OutboxSetup) {
    this.#setup = setup;
  }

  /** Whether everything has been handed over. */
  get isEmpty(): boolean {
    return this.#short.length === 0 && this.#long.length === 0 && !this.#hasNotice;
  }

  /** Bytes of answers to reads that the connection has not taken. */
  get unreadBytes(): number {
    return this.#waitingBytes + this.#unsentBytes;
  }

  add(result: SessionResult): void {
    if (this.#closed) return;
    this.#short.push(result);
    if (isRead(result)) this.#waitingBytes += sessionResultSize(result);
    const { clock, unanswered } = this.#setup;
    if (clock.soon === undefined || this.#short.length !== unanswered()) this.#schedule();
    else clock.soon(this.#flushTurn);
  }

  addLong(result: LongResult): void {
    if (this.#closed) return;
    this.#long.push(result);
    this.#waitingBytes += result.bytes;
    this.#schedule();
  }

  /** Answers a ping; of several that wait the newest is answered. */
  pong(value: number): void {
    this.#pong = value;
    this.#schedule();
  }

  /** Tells the client that the node is about to stop. */
  drain(): void {
    this.#draining = true;
    this.#schedule();
  }

  /** Drops what is left. */
  close(): void {
    this.#closed = true;
    this.#short.retain(nothing);
    this.#long.retain(nothing);
    this.#waitingBytes = 0;
    this.#unsentBytes = 0;
  }

  /** Sends what the connection has room for. */
  flush(): void {
    const { unsentBytesMax } = this.#setup;
    while (!this.#closed && !this.isEmpty && this.#unsentBytes < unsentBytesMax) this.#send();
    this.#setBehind(!this.#closed && this.#unsentBytes >= unsentBytesMax);
    if (!this.#closed) this.#setup.changed();
  }

  get #hasNotice(): boolean {
    return this.#pong !== undefined || this.#draining;
  }

  #schedule(): void {
    if (this.#scheduled || this.#closed) return;
    this.#scheduled = true;
    this.#setup.clock.defer(this.#flushTurn);
  }

  #send(): void {
    const { results, answered } = this.#gather();
    const bytes = encodeSessionResponse({
      results,
      pong: this.#pong,
      draining: this.#draining,
    });
    this.#pong = undefined;
    this.#draining = false;
    this.#unsentBytes += bytes.length;
    countWork("encoding answers", results.length + bytes.length / 1024);
    this.#setup.write(bytes, () => {
      if (this.#closed) return;
      this.#unsentBytes -= bytes.length;
      this.flush();
    });
    for (const id of answered) this.#setup.answered(id);
  }

  #gather(): { readonly results: readonly SessionResult[]; readonly answered: readonly number[] } {
    const results: SessionResult[] = [];
    const answered: number[] = [];
    let room = responseBytesMax;
    for (let head = this.#short.peek(); head !== undefined && room > 0; head = this.#short.peek()) {
      this.#short.shift();
      results.push(head);
      answered.push(head.id);
      const bytes = sessionResultSize(head);
      room -= bytes;
      if (isRead(head)) this.#waitingBytes -= bytes;
    }
    for (let head = this.#long.peek(); head !== undefined; head = this.#long.peek()) {
      const before = head.bytes;
      const part = head.take(room, results.length === 0);
      if (part === undefined) break;
      this.#waitingBytes -= before - head.bytes;
      results.push(part.result);
      room -= part.bytes;
      if (!part.last) break;
      this.#long.shift();
      answered.push(head.id);
    }
    return { results, answered };
  }

  #setBehind(isBehind: boolean): void {
    if (this.#behind === isBehind) return;
    this.#behind = isBehind;
    this.#setup.behind(isBehind);
  }
}

function isRead({ kind }: SessionResult): boolean {
  return kind !== "write" && kind !== "failure";
}

function nothing(): boolean {
  return false;
}
