import { Fifo } from "../../driver/fifo.ts";
import type { LocalWatch, WatchMessage } from "../../watch/local-watch.ts";
import type { StreamTurns } from "../stream-turns.ts";
import type { AnswerReader, SharedAnswer } from "../unread-answers.ts";

/** Maximum size of a message, unless a single revision is larger. */
export const messageBytesMax = 64 * 1024;

/** Maximum size of a message that refers to the events before it. */
const referenceBytesMax = 16;
/** Maximum size of the events that the references in one batch stand for. */
const referredBytesMax = 1024 * 1024;
/** Memory overhead of a queued message, in addition to its bytes. */
const messageCostBytes = 256;
/** Cost, in work steps, of sending a message and of taking a message from a watch, respectively. */
const sendSteps = 8;
const takeSteps = 2;
/** Maximum steps per run, before other streams are served. */
const stepsMax = 2_000;
/** Maximum consecutive messages from one watch, before the next watch is served. */
const messagesInARow = 32;

/**
 * Output for a client: a single message, several that must stay adjacent, one made of chunks shared
 * with other streams, or many that are generated lazily.
 */
export type Outgoing =
  | {
      readonly kind: "one";
      readonly bytes: Uint8Array;
      /** Identifies the events in the message. See `WatchPump.refersTo`. */
      readonly events?: object;
    }
  | { readonly kind: "together"; readonly messages: readonly Uint8Array[] }
  | {
      readonly kind: "pieces";
      /** The prefix specific to this call, which is followed by the shared chunks. */
      readonly head: Uint8Array;
      readonly shared: SharedAnswer & { readonly pieces: readonly Uint8Array[] };
    }
  | { readonly kind: "many"; readonly messages: Iterator<Uint8Array, undefined> };

/** Adapts one watch to the wire format of its stream. */
export abstract class PumpedWatch {
  abstract readonly watch: LocalWatch;
  /** Output taken from the watch but not sent yet. The pump maintains this and the flags below. */
  outgoing: Outgoing | undefined;
  isQueued = false;
  isEncoding = false;

  /** See `LocalWatch.take`. An override that withholds a message must call `onReadable` later. */
  take(bytesMax: number): WatchMessage | undefined {
    return this.watch.take(bytesMax);
  }

  abstract readonly isWanted: boolean;
  /** Encodes a message, or returns `undefined` and passes the result to `later` asynchronously. */
  abstract encode(message: WatchMessage, later: (outgoing: Outgoing) => void): Outgoing | undefined;
  abstract ended(error: unknown): void;
}

export interface WatchPumpSetup {
  /** Sends one message, and calls `sent` once the connection has accepted it. */
  readonly write: (bytes: Uint8Array, sent: () => void) => void;
  /** Like `write`, for a message made of chunks. */
  readonly writePieces: (pieces: readonly Uint8Array[], sent: () => void) => void;
  /** The pump stops taking events from the watches once this many bytes are unsent. */
  readonly unsentBytesMax: number;
  /** Called when the unsent bytes rise to `unsentBytesMax` (`true`) or fall below it (`false`). */
  readonly behind: (isBehind: boolean) => void;
  readonly turns: StreamTurns;
  /** Counts this stream's unread bytes against the node-wide limit. */
  readonly reader: AnswerReader;
}

/**
 * Moves events from the watches of one stream to the client, round-robin and only as fast as the
 * client reads. Unsent events stay in the watches, which end if they overflow. A stuck client
 * therefore uses a fixed amount of memory and does not affect other streams.
 */
export class WatchPump {
  readonly #setup: WatchPumpSetup;
  readonly #ready = new Fifo<PumpedWatch>();
  /** Merges several messages into one. If unset, each message is sent separately. */
  join: ((messages: readonly Uint8Array[]) => Uint8Array) | undefined;
  #batched: Uint8Array[] = [];
  #batchedBytes = 0;
  #batchedEvents: object | undefined;
  #referredBytes = 0;
  #scheduled = false;
  #unsentBytes = 0;
  /** The part of the unsent bytes that is not shared with other streams. */
  #ownBytes = 0;
  #running = false;
  #stopped = false;
  #steps = 0;

  constructor(setup: WatchPumpSetup) {
    this.#setup = setup;
  }

  add(pumped: PumpedWatch): void {
    pumped.watch.onReadable = () => this.#enqueue(pumped);
    this.#enqueue(pumped);
    this.#run();
  }

  /** Sends a control message. */
  send(bytes: Uint8Array): void {
    this.#batch(bytes);
    this.#flush();
  }

  /**
   * Whether the next message may refer to `events`, which must be the last ones in the current batch.
   * If so, counts them toward what the client has to copy.
   */
  refersTo(events: { readonly bytes: number }): boolean {
    const fits = this.#batchedBytes + referenceBytesMax <= messageBytesMax;
    if (this.#batchedEvents !== events || !fits) return false;
    this.#referredBytes += events.bytes;
    if (this.#referredBytes <= referredBytesMax) return true;
    this.#flush();
    return false;
  }

  stop(): void {
    this.#stopped = true;
    this.#setup.reader.close();
  }

  get #isFull(): boolean {
    return this.#unsentBytes >= this.#setup.unsentBytesMax;
  }

  #count(bytes: number): void {
    const wasFull = this.#isFull;
    this.#unsentBytes += bytes;
    if (wasFull !== this.#isFull) this.#setup.behind(this.#isFull);
  }

  /** Defers the run, so that watches that are notified one after another share a socket write. */
  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#setup.turns.add(this.#scheduledRun);
  }

  readonly #scheduledRun = (max: number): number => {
    this.#scheduled = false;
    return this.#run(Math.min(max, stepsMax));
  };

  #batch(bytes: Uint8Array): void {
    if (this.#batchedBytes + bytes.length > messageBytesMax) this.#flush();
    this.#batched.push(bytes);
    this.#batchedBytes += bytes.length;
    if (this.join === undefined) this.#flush();
  }

  #flush(): void {
    const gathered = this.#batched;
    if (gathered.length === 0) return;
    this.#batched = [];
    this.#batchedEvents = undefined;
    this.#referredBytes = 0;
    this.#batchedBytes = 0;
    if (this.#stopped) return;
    const bytes = this.join === undefined ? gathered[0]! : this.join(gathered);
    this.#sending(messageCostBytes + bytes.length);
    this.#setup.write(bytes, () => this.#sent(messageCostBytes + bytes.length));
  }

  /** Accounts for a message that is not shared with other streams. */
  #sending(cost: number): void {
    this.#steps += sendSteps;
    this.#ownBytes += cost;
    this.#setup.reader.unread(this.#ownBytes);
    this.#count(cost);
  }

  #sent(cost: number): void {
    if (this.#stopped) return;
    this.#ownBytes -= cost;
    this.#setup.reader.unread(this.#ownBytes);
    this.#count(-cost);
    this.#run();
  }

  #enqueue(pumped: PumpedWatch): void {
    if (pumped.isQueued || pumped.isEncoding) return;
    pumped.isQueued = true;
    this.#ready.push(pumped);
    this.#schedule();
  }

  /** Returns the number of steps taken, which may slightly exceed `max`. */
  #run(max = stepsMax): number {
    // Guard against reentry from a write that calls back synchronously.
    if (this.#running) return 0;
    this.#running = true;
    this.#steps = 0;
    while (!this.#stopped && !this.#isFull && this.#steps < max) {
      const pumped = this.#ready.shift();
      if (pumped === undefined) break;
      pumped.isQueued = false;
      this.#steps += takeSteps;
      if (pumped.isWanted) this.#move(pumped);
    }
    this.#flush();
    this.#running = false;
    if (this.#ready.length > 0 && !this.#isFull) this.#schedule();
    return this.#steps;
  }

  #move(pumped: PumpedWatch): void {
    try {
      pumped.outgoing ??= this.#next(pumped);
      if (pumped.outgoing === undefined) return;
      this.#sendOf(pumped, pumped.outgoing);
    } catch (error) {
      // Confine any bug to this stream. An uncaught exception here would crash the process.
      pumped.ended(error);
      return;
    }
    this.#enqueue(pumped);
  }

  #next(pumped: PumpedWatch): Outgoing | undefined {
    const message = pumped.take(messageBytesMax);
    if (message === undefined) return undefined;
    const outgoing = pumped.encode(message, (encoded) => {
      pumped.outgoing = encoded;
      pumped.isEncoding = false;
      this.#enqueue(pumped);
    });
    pumped.isEncoding = outgoing === undefined;
    return outgoing;
  }

  #sendOf(pumped: PumpedWatch, outgoing: Outgoing): void {
    if (outgoing.kind === "many") {
      for (let sent = 0; sent < messagesInARow && !this.#isFull; sent += 1) {
        const { value } = outgoing.messages.next();
        if (value === undefined) {
          pumped.outgoing = undefined;
          return;
        }
        this.#batch(value);
      }
      return;
    }
    pumped.outgoing = undefined;
    if (outgoing.kind === "one") {
      this.#batch(outgoing.bytes);
      if (outgoing.events !== undefined && this.#batched.length > 0)
        this.#batchedEvents = outgoing.events;
      return;
    }
    if (outgoing.kind === "together") {
      for (const message of outgoing.messages) this.#batch(message);
      return;
    }
    this.#flush();
    if (!this.#stopped) this.#sendShared(outgoing.head, outgoing.shared);
  }

  #sendShared(
    head: Uint8Array,
    shared: SharedAnswer & { readonly pieces: readonly Uint8Array[] },
  ): void {
    const { reader, writePieces } = this.#setup;
    reader.hold(shared);
    this.#count(shared.bytes);
    this.#sending(messageCostBytes);
    writePieces([head, ...shared.pieces], () => {
      if (this.#stopped) return;
      reader.release(shared);
      this.#count(-shared.bytes);
      this.#sent(messageCostBytes);
    });
  }
}
