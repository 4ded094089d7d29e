import type { Socket } from "node:net";
import type { Timer } from "../../../../base/ports/clock.ts";
import { realTime } from "../../../../base/timing/real-time.ts";
import { nodeClock } from "../../../../store/storage/node/node-clock.ts";
import { LOCAL_PREFACE } from "../../../../wire/codec/local-frames.ts";
import type { LocalNode } from "../../../node/kv-node/local-node.ts";
import { STREAM_DEFAULTS } from "../../../node/streams/limits.ts";
import type { BugListener } from "../../../node/streams/served-call.ts";
import { ProcessRef } from "../../process-ref.ts";
import type { NodePorts } from "../../wire/node-ports.ts";
import { rehearseWrites } from "../rehearse-writes.ts";
import { GuestTurns } from "./guest-turns.ts";
import { ServedFrames, type ServedFramesSetup } from "./served-frames.ts";

export interface FramePortSetup {
  readonly node: LocalNode;
  readonly ports: NodePorts;
  readonly onBug: BugListener;
  /** Takes a connection that does not start with the preface of frames. Its bytes are unread. */
  readonly onOther: (socket: Socket) => void;
}

/** Lets the first guest finish its start, which needs a few responses from the host. */
const rehearsalDelayMs = 50;

/** Serves those connections of the local socket that carry frames. */
export class FramePort {
  readonly #setup: FramePortSetup;
  readonly #serving: ServedFramesSetup;
  /** Connections whose protocol is not known yet. */
  readonly #silent = new Set<Socket>();
  readonly #guests = new Set<ServedFrames>();
  #rehearsal: Timer | undefined;
  #onEmpty: (() => void) | undefined;

  constructor(setup: FramePortSetup) {
    const { node, ports, onBug } = setup;
    this.#setup = setup;
    const limits = { ...STREAM_DEFAULTS, ...ports.settings };
    const turns = new GuestTurns(nodeClock, ports.metrics);
    this.#serving = { node, ports, onBug, limits, turns, clock: nodeClock };
  }

  take(socket: Socket): void {
    const { ports, onOther } = this.#setup;
    const timer = nodeClock.setTimer(ports.settings.handshakeTimeoutMs, () => {
      // If the event loop was blocked, read any pending data before declaring a timeout.
      realTime.setImmediate(() => {
        if (!this.#silent.has(socket)) return;
        ports.metrics.handshakes += 1;
        socket.destroy();
      });
    });
    const forget = (): void => {
      timer.cancel();
      this.#silent.delete(socket);
    };
    let received = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      const count = Math.min(received.length, LOCAL_PREFACE.length);
      const isPreface = received.compare(LOCAL_PREFACE, 0, count, 0, count) === 0;
      if (isPreface && count < LOCAL_PREFACE.length) return;
      forget();
      socket.off("data", onData).pause();
      socket.unshift(received.subarray(isPreface ? count : 0));
      if (isPreface) this.#serve(socket);
      else onOther(socket);
      socket.resume();
    };
    this.#silent.add(socket);
    // A failed socket also emits "close".
    socket.on("error", () => undefined);
    socket.once("close", forget).on("data", onData);
  }

  /** Rejects new calls, waits up to `timeoutMs` for the accepted ones, and cancels the rest. */
  async close(timeoutMs: number): Promise<void> {
    this.#rehearsal?.cancel();
    for (const socket of this.#silent) socket.destroy();
    if (this.#guests.size === 0) return;
    const limit = nodeClock.setTimer(timeoutMs, () => {
      for (const guest of this.#guests) guest.evict();
    });
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
    });
    for (const guest of this.#guests) guest.drain();
    await new ProcessRef().during(empty);
    limit.cancel();
  }

  #serve(socket: Socket): void {
    const guest = new ServedFrames(socket, this.#serving);
    this.#guests.add(guest);
    this.#rehearsal ??= nodeClock.setTimer(rehearsalDelayMs, rehearseWrites);
    socket.once("close", () => {
      this.#guests.delete(guest);
      if (this.#guests.size === 0) this.#onEmpty?.();
    });
  }
}
