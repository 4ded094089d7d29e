import type { InstallSnapshot } from "@d-engine/core";
import {
  CALL_STATUS,
  type CallChannel,
  type CallEnd,
  type CallHeaders,
  type OpenCall,
  type ReceivedHeaders,
} from "@d-engine/rpc";
import { reasonOf } from "./call-end.js";
import { PEER_PATHS } from "./peer-methods.js";
import { encodeInstallSnapshot } from "./snapshot-codec.js";

export interface SnapshotCallsOptions {
  /** A new connection to the peer. */
  readonly dial: () => CallChannel;
  /** Sent with every call: who this node is then. */
  readonly headers: () => CallHeaders;
  /** Why the answering node is not the one meant; `undefined` when it is. */
  readonly refuse: (headers: ReceivedHeaders) => string | undefined;
  readonly onAnswer: (bytes: Uint8Array, request: InstallSnapshot) => void;
  /** The message is lost, as any may be. */
  readonly onFailed: (reason: string) => void;
  /** For one call as a whole, chunks and all. */
  readonly callTimeoutMs: number;
  /** For the answer, once everything is sent. */
  readonly answerTimeoutMs: number;
  readonly setTimer: (delayMs: number, run: () => void) => { cancel(): void };
}

/**
 * Sends snapshots to one peer, one message and so one call at a time. On a connection of its own:
 * behind megabytes of chunks a heartbeat would come too late.
 */
export class SnapshotCalls {
  readonly #options: SnapshotCallsOptions;
  #calls: CallChannel | undefined;
  #call: OpenCall | undefined;
  #answerTimer: { cancel(): void } | undefined;
  #closed = false;

  constructor(options: SnapshotCallsOptions) {
    this.#options = options;
  }

  /** False when the message was dropped, because the one before it is still under way. */
  install(message: InstallSnapshot): boolean {
    if (this.#closed || this.#call !== undefined) return false;
    const { dial, headers, callTimeoutMs, refuse } = this.#options;
    this.#calls ??= dial();
    let accepted = false;
    let answer: Uint8Array | undefined;
    const start = {
      path: PEER_PATHS.installSnapshot,
      headers: headers(),
      timeoutMs: callTimeoutMs,
      greeted: (answered: ReceivedHeaders) => {
        accepted = refuse(answered) === undefined;
      },
    };
    const call = this.#calls.open(start, {
      received: (bytes) => {
        answer = bytes;
      },
      ended: (end) => {
        if (this.#call === call) this.#ended(end, accepted ? answer : undefined, message);
      },
    });
    this.#call = call;
    this.#write(call, encodeInstallSnapshot(message));
    return true;
  }

  close(): void {
    this.#closed = true;
    const call = this.#call;
    this.#call = undefined;
    this.#answerTimer?.cancel();
    call?.cancel();
    this.#calls?.close();
    this.#calls = undefined;
  }

  /** The next chunk is encoded when the one before is on its way. */
  #write(call: OpenCall, frames: Iterator<Uint8Array, undefined>): void {
    if (this.#call !== call) return;
    const frame = frames.next();
    if (frame.value === undefined) {
      call.end();
      this.#awaitAnswer(call);
    } else call.send(frame.value, () => this.#write(call, frames));
  }

  /**
   * A node that has nothing to say to a message, as while it ends another receipt, leaves it
   * without an answer. The call must not keep the next message back for as long as it may last.
   */
  #awaitAnswer(call: OpenCall): void {
    const { setTimer, answerTimeoutMs } = this.#options;
    const before = this.#calls?.bytesReceived;
    this.#answerTimer = setTimer(answerTimeoutMs, () => {
      // Over a narrow way the last chunks are still arriving, and the peer says so.
      if (this.#calls?.bytesReceived !== before) this.#awaitAnswer(call);
      else call.cancel();
    });
  }

  #ended(end: CallEnd, answer: Uint8Array | undefined, request: InstallSnapshot): void {
    this.#call = undefined;
    this.#answerTimer?.cancel();
    if (end.code !== CALL_STATUS.OK) this.#failed(reasonOf(end));
    else if (answer === undefined) this.#failed("another node answered");
    else this.#options.onAnswer(answer, request);
  }

  #failed(reason: string): void {
    this.#calls?.close();
    this.#calls = undefined;
    this.#options.onFailed(reason);
  }
}
