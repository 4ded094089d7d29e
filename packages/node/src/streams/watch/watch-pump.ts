import { Fifo } from "../../driver/fifo.js";
import type { LocalWatch, WatchMessage } from "../../watch/local-watch.js";
import type { StreamTurns } from "../stream-turns.js";
import type { AnswerReader, SharedAnswer } from "../unread-answers.js";

/** Bytes that go into one message, unless a single revision has more. */
export const messageBytesMax = 64 * 1024;

/** What a message costs besides its bytes, while it waits to be sent. */
const messageCostBytes = 256;
/** Steps of sending a message, and of taking one out of a watch. */
const sendSteps = 30;
const takeSteps = 2;
/** After so many the other streams have their turn. */
const stepsMax = 2_000;
/** Of the messages of one watch, before the next has its turn. */
const messagesInARow = 32;

/**
 * Messages for a client: one; several that nothing may come between; one in pieces, which other streams
 * send as well; or many, which are made while they are sent.
 */
export type Outgoing =
  | { readonly kind: "one"; readonly bytes: Uint8Array }
  | { readonly kind: "together"; readonly messages: readonly Uint8Array[] }
  | {
      readonly kind: "pieces";
      /** What only this call is sent, and what comes behind it. */
      readonly head: Uint8Array;
      readonly shared: SharedAnswer & { readonly pieces: readonly Uint8Array[] };
    }
  | { readonly kind: "many"; readonly messages: Iterator<Uint8Array, undefined> };

/** One watch of a stream: how what it has to say is written there. */
export abstract class PumpedWatch {
  abstract readonly watch: LocalWatch;
  /** What it has taken from the watch and not sent: kept by the pump, as the rest here. */
  outgoing: Outgoing | undefined;
  isQueued = false;
  isEncoding = false;

  /** As `LocalWatch.take`. Whoever holds something back calls `onReadable` of the watch when that is over. */
  take(bytesMax: number): WatchMessage | undefined {
    return this.watch.take(bytesMax);
  }

  /** Whether the stream still has this watch. */
  abstract get isWanted(): boolean;
  /** What is to be sent; `undefined`: `later` is called with it, in a turn of its own. */
  abstract encode(message: WatchMessage, later: (outgoing: Outgoing) => void): Outgoing | undefined;
  /** The watch threw this instead of a message: it is over. */
  abstract ended(error: unknown): void;
}

export interface WatchPumpSetup {
  /** Sends one message; `sent` is called when the connection has taken it. */
  readonly write: (bytes: Uint8Array, sent: () => void) => void;
  /** The same for a message in pieces. */
  readonly writePieces: (pieces: readonly Uint8Array[], sent: () => void) => void;
  /** Bytes that may wait for the reader before nothing more is taken from the watches. */
  readonly unsentBytesMax: number;
  /** Whether the reader is that far behind; told when it changes. */
  readonly behind: (isBehind: boolean) => void;
  readonly turns: StreamTurns;
  /** Where what waits for the reader is counted for the node. */
  readonly reader: AnswerReader;
}

/**
 * Moves what the watches of one stream have to its caller, as fast as it reads and no faster: what
 * a slow caller has not read stays in its watches, whose bounds then end them. So a stuck one costs
 * the node a fixed amount of memory, and other streams nothing. Watches take turns.
 */
export class WatchPump {
  readonly #setup: WatchPumpSetup;
  readonly #ready = new Fifo<PumpedWatch>();
  /** Makes one message of several; without it each goes by itself. */
  join: ((messages: readonly Uint8Array[]) => Uint8Array) | undefined;
  /** What goes into the next message. */
  #gathered: Uint8Array[] = [];
  #gatheredBytes = 0;
  #scheduled = false;
  #unsentBytes = 0;
  /** Of these, what no other stream is sent. */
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

  /** Sends what is no message of a watch. */
  send(bytes: Uint8Array): void {
    this.#gather(bytes);
    this.#flush();
  }

  /** Nothing is sent any more. */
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

  /** Watches are told one after the other that they have something: what all have goes together. */
  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#setup.turns.add(this.#scheduledRun);
  }

  readonly #scheduledRun = (max: number): number => {
    this.#scheduled = false;
    return this.#run(Math.min(max, stepsMax));
  };

  #gather(bytes: Uint8Array): void {
    if (this.#gatheredBytes + bytes.length > messageBytesMax) this.#flush();
    this.#gathered.push(bytes);
    this.#gatheredBytes += bytes.length;
    if (this.join === undefined) this.#flush();
  }

  #flush(): void {
    const gathered = this.#gathered;
    if (gathered.length === 0) return;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    if (this.#stopped) return;
    const bytes = this.join === undefined ? gathered[0]! : this.join(gathered);
    this.#sending(messageCostBytes + bytes.length);
    this.#setup.write(bytes, () => this.#sent(messageCostBytes + bytes.length));
  }

  /** Counts a message of its own. */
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

  /** Returns how many steps it took: a few more than `max`, unless there was less to do. */
  #run(max = stepsMax): number {
    // A write may call back at once; the loop below goes on by itself.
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
      // A bug in it is that of one stream: thrown on, from a turn of nobody, it would end the process.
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
        this.#gather(value);
      }
      return;
    }
    pumped.outgoing = undefined;
    if (outgoing.kind === "one") {
      this.#gather(outgoing.bytes);
      return;
    }
    if (outgoing.kind === "together") {
      for (const message of outgoing.messages) this.#gather(message);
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
