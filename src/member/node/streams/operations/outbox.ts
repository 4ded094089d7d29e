import type { Clock } from "../../../../base/ports/clock.ts";
import { countWork } from "../../../../base/work.ts";
import type { SessionResult } from "../../../../wire/codec/session-message.ts";
import {
  encodeSessionResponse,
  sessionResultSize,
} from "../../../../wire/codec/session-response-encoder.ts";
import { Fifo } from "../../driver/fifo.ts";
import type { LongResult } from "./long-result.ts";

/** Target size of a response message. Further results go into the next message. */
export const responseBytesMax = 1024 * 1024;

export interface OutboxSetup {
  readonly clock: Pick<Clock, "defer" | "soon">;
  /** Limit on bytes that the connection has not accepted yet. Above it, results stay queued. */
  readonly unsentBytesMax: number;
  /** Writes one message, and calls `taken` once the connection has accepted it. */
  write(bytes: Uint8Array, taken: () => void): void;
  /** Number of operations not fully answered yet, including those whose results are queued here. */
  unanswered(): number;
  /** Called when the last part of an operation's result has been written. */
  answered(id: number): void;
  /** Called when `unreadBytes` may have changed. */
  changed(): void;
  /** Called with `true` when the reader falls behind, and with `false` when it catches up. */
  behind(isBehind: boolean): void;
}

/**
 * Queues the outgoing results of one stream. A group commit completes thousands of writes together,
 * so the results of one event-loop iteration are batched into messages of up to `responseBytesMax`.
 * The last outstanding result is sent without waiting for the iteration to end. Short results may
 * overtake the remaining parts of long ones.
 *
 * The stream's limit on pending operations bounds the number of results. Check `unreadBytes` before
 * adding a read result.
 */
export class Outbox {
  readonly #setup: OutboxSetup;
  readonly #short = new Fifo<SessionResult>();
  readonly #long = new Fifo<LongResult>();
  #pong: number | undefined;
  #draining = false;
  #unsentBytes = 0;
  /** Size of the queued results, excluding those of writes, which are small. */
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

  get isEmpty(): boolean {
    return this.#short.length === 0 && this.#long.length === 0 && !this.#hasNotice;
  }

  /** Size of the read results that the connection has not accepted yet. */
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

  /** Responds to a ping. If several are pending, only the latest gets a response. */
  pong(value: number): void {
    this.#pong = value;
    this.#schedule();
  }

  drain(): void {
    this.#draining = true;
    this.#schedule();
  }

  close(): void {
    this.#closed = true;
    this.#short.retain(nothing);
    this.#long.retain(nothing);
    this.#waitingBytes = 0;
    this.#unsentBytes = 0;
  }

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
    const { results, answered } = this.#nextBatch();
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

  #nextBatch(): {
    readonly results: readonly SessionResult[];
    readonly answered: readonly number[];
  } {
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
