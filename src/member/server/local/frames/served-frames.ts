import type { Socket } from "node:net";
import { BusyMap } from "../../../../base/busy-map.ts";
import { EngineError } from "../../../../base/errors.ts";
import type { Clock, Timer } from "../../../../base/ports/clock.ts";
import { CodecError } from "../../../../wire/codec/codec-error.ts";
import { LOCAL_FLAG, LOCAL_FRAME, LocalFrameReader } from "../../../../wire/codec/local-frames.ts";
import { Slab } from "../../../../wire/codec/slab.ts";
import { PROGRAM } from "../../../node/kv-node/caller.ts";
import type { LocalNode } from "../../../node/kv-node/local-node.ts";
import type { StreamLimits } from "../../../node/streams/limits.ts";
import { NodeOperations } from "../../../node/streams/operations/node-operations.ts";
import type { BugListener } from "../../../node/streams/served-call.ts";
import type { AnswerReader } from "../../../node/streams/unread-answers.ts";
import type { NodePorts } from "../../wire/node-ports.ts";
import type { RequestAccount } from "../../wire/request-memory.ts";
import { FrameResults } from "./frame-results.ts";
import type { GuestTurns, TurnTaker } from "./guest-turns.ts";

export interface ServedFramesSetup {
  readonly node: LocalNode;
  readonly clock: Clock;
  readonly limits: StreamLimits;
  readonly ports: Pick<NodePorts, "answers" | "requests" | "events">;
  readonly turns: GuestTurns;
  readonly onBug: BugListener;
}

/** Work between clock reads: one for each frame, and one for 256 bytes. */
const clockEveryCost = 64;
const timeoutMsMax = 2 ** 32 - 1;
/** How long a guest has to read the goodbye. Its writes fail once the socket is closed. */
const lingerMs = 500;

/**
 * Serves the frames of one guest, in order. It stops reading while too many calls are unanswered or
 * too many results are unread. A malformed frame closes the connection.
 */
export class ServedFrames implements TurnTaker {
  readonly #setup: ServedFramesSetup;
  readonly #socket: Socket;
  readonly #reader: LocalFrameReader;
  readonly #results: FrameResults;
  readonly #operations: NodeOperations;
  readonly #unread: AnswerReader;
  readonly #memory: RequestAccount;
  readonly #slab = new Slab();
  /** The size of each unanswered call, by id. */
  readonly #unanswered = new BusyMap<number, number>();
  #unansweredBytes = 0;
  #partialBytes = 0;
  #state: "open" | "draining" | "over" = "open";
  #isPaused = false;
  #linger: Timer | undefined;

  /** `socket` has been read up to the end of the preface. */
  constructor(socket: Socket, setup: ServedFramesSetup) {
    const { limits, ports, turns, onBug } = setup;
    this.#setup = setup;
    this.#socket = socket;
    this.#reader = new LocalFrameReader(limits.requestBytesMax);
    this.#unread = ports.answers.open(() => this.evict());
    this.#memory = ports.requests.account();
    this.#results = new FrameResults({
      socket,
      onAnswered: (id) => {
        this.#unansweredBytes -= this.#unanswered.get(id) ?? 0;
        this.#unanswered.delete(id);
      },
      onProgress: () => this.#progressed(),
    });
    this.#operations = new NodeOperations({
      ...setup,
      answers: ports.answers,
      caller: PROGRAM,
      sink: this.#results,
      waitMsMax: Number.POSITIVE_INFINITY,
      onBug: (error) => onBug(error, "a guest's call"),
    });
    socket.on("data", (chunk: Buffer) => {
      if (this.#state === "over") return;
      this.#reader.push(chunk);
      turns.received(this, chunk.length);
    });
    socket.on("end", () => this.evict());
    socket.on("close", () => this.evict());
    this.#results.send(LOCAL_FRAME.hello, 0, limits.requestBytesMax);
  }

  /** Rejects new calls, and says goodbye once the accepted ones are answered. */
  drain(): void {
    if (this.#state !== "open") return;
    this.#state = "draining";
    this.#operations.endWaits();
    this.#results.flush();
  }

  /** Closes the connection at once. Idempotent. */
  evict(): void {
    this.#state = "over";
    this.#linger?.cancel();
    this.#socket.destroy();
    this.#operations.cancelAll();
    this.#unread.close();
    this.#memory.set(this, 0);
  }

  takeTurn(nowMs: number, untilMs: number): boolean {
    try {
      return this.#serve(nowMs, untilMs);
    } catch (error) {
      if (!(error instanceof CodecError)) this.#setup.ports.events.bug("a guest", error);
      this.evict();
      return true;
    }
  }

  #serve(nowMs: number, untilMs: number): boolean {
    const reader = this.#reader;
    let cost = 0;
    while (this.#state !== "over") {
      if (this.#isFull) {
        this.#setPaused(true);
        return true;
      }
      if (!reader.next()) break;
      this.#start(reader, nowMs);
      cost += 1 + (reader.payload.length >>> 8);
      if (cost < clockEveryCost) continue;
      cost = 0;
      if (this.#setup.clock.nowMs() < untilMs) continue;
      this.#setPaused(true);
      return false;
    }
    if (this.#isPaused) this.#setPaused(false);
    const { partialBytes } = reader;
    if (partialBytes === this.#partialBytes || this.#state === "over") return true;
    this.#partialBytes = partialBytes;
    this.#memory.set(this, partialBytes);
    return true;
  }

  get #isFull(): boolean {
    const { limits } = this.#setup;
    return (
      this.#unanswered.size >= limits.sessionOperationsMax ||
      this.#unansweredBytes >= limits.sessionBytesMax ||
      this.#results.unreadBytes >= limits.sessionUnsentBytesMax
    );
  }

  #setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    if (isPaused) this.#socket.pause();
    else this.#socket.resume();
  }

  #start({ kind, id, number, flags, payload }: LocalFrameReader, nowMs: number): void {
    if (kind === LOCAL_FRAME.cancel) return this.#operations.cancel(id);
    if (kind === LOCAL_FRAME.ping)
      return this.#results.send(LOCAL_FRAME.hello, 0, this.#setup.limits.requestBytesMax);
    const isCall =
      kind === LOCAL_FRAME.write || kind === LOCAL_FRAME.get || kind === LOCAL_FRAME.query;
    if (!isCall || !(number > 0) || this.#unanswered.has(id))
      throw new CodecError("frame", `call ${id} of kind ${kind} is invalid`);
    this.#unanswered.set(id, payload.length);
    this.#unansweredBytes += payload.length;
    if (this.#state === "draining") {
      const error = new EngineError("CLOSED", "this node is shutting down; use another node");
      return this.#operations.fail(id, error, "read");
    }
    const timeoutMs = Math.min(Math.ceil(number), timeoutMsMax);
    const policy = flags === 0 ? undefined : flags - 1;
    if (kind === LOCAL_FRAME.get) {
      this.#operations.start({ kind: "read", id, timeoutMs, keys: [payload], policy }, nowMs);
    } else if (kind === LOCAL_FRAME.query) {
      this.#operations.start({ kind: "query", id, timeoutMs, query: payload, policy }, nowMs);
    } else {
      // The log keeps the command, which must not keep the whole chunk alive.
      const command = this.#slab.copy(payload);
      const onOrdered =
        flags & LOCAL_FLAG.wantsOrdered
          ? () => this.#results.send(LOCAL_FRAME.ordered, id)
          : undefined;
      this.#operations.write(
        { kind: "write", id, timeoutMs, command },
        {
          onOrdered,
          origin: flags & LOCAL_FLAG.keepsOrder ? this : undefined,
          sendsOnce: (flags & LOCAL_FLAG.sendsOnce) !== 0,
          isDefaultTimeout: (flags & LOCAL_FLAG.defaultTimeout) !== 0,
        },
      );
    }
  }

  #progressed(): void {
    if (this.#state === "over") return;
    this.#unread.unread(this.#results.unreadBytes);
    this.#operations.serveWaiting();
    if (this.#state === "draining" && this.#unanswered.size === 0) this.#sayGoodbye();
    else if (this.#isPaused && !this.#isFull) this.#setup.turns.wait(this);
  }

  #sayGoodbye(): void {
    this.#state = "over";
    this.#results.send(LOCAL_FRAME.goodbye, 0);
    this.#results.flush();
    this.#setPaused(false);
    this.#socket.end(() => {
      if (this.#socket.destroyed) return;
      this.#linger = this.#setup.clock.setTimer(lingerMs, () => this.evict());
    });
  }
}
