import type { InstallSnapshot } from "../../../raft/message.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type {
  CallChannel,
  CallEnd,
  CallHeaders,
  OpenCall,
  ReceivedHeaders,
} from "../../../wire/rpc/call-types.ts";
import { PEER_PATHS } from "../wire/peer-methods.ts";
import { reasonOf } from "./call-end.ts";
import { encodeInstallSnapshot } from "./snapshot-codec.ts";

export interface SnapshotCallsOptions {
  readonly dial: () => CallChannel;
  /** Returns this node's current identity headers, which are sent with every call. */
  readonly headers: () => CallHeaders;
  /** Returns why the responding node is not the expected peer, or `undefined` if it is. */
  readonly refuse: (headers: ReceivedHeaders) => string | undefined;
  readonly onAnswer: (bytes: Uint8Array, request: InstallSnapshot) => void;
  /** Called when the message was lost, which Raft tolerates. */
  readonly onFailed: (reason: string) => void;
  /** Timeout for a whole call, including all its chunks. */
  readonly callTimeoutMs: number;
  /** Timeout for the response, counted from when the last chunk is sent. */
  readonly answerTimeoutMs: number;
  readonly setTimer: (delayMs: number, run: () => void) => { cancel(): void };
}

/**
 * Sends snapshots to one peer, one call at a time. Uses a dedicated connection, so that heartbeats
 * do not queue behind megabytes of chunks.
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

  /** Returns false and drops the message if the previous one is still in flight. */
  install(message: InstallSnapshot): boolean {
    if (this.#closed || this.#call !== undefined) return false;
    const { dial, headers, callTimeoutMs, refuse } = this.#options;
    this.#calls ??= dial();
    let accepted = false;
    let answer: Uint8Array | undefined;
    const start = {
      path: PEER_PATHS.installSnapshot,
      offersCompression: true,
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

  /** Encodes each chunk only after the previous one has been flushed. */
  #write(call: OpenCall, frames: Iterator<Uint8Array, undefined>): void {
    if (this.#call !== call) return;
    const frame = frames.next();
    if (frame.value === undefined) {
      call.end();
      this.#awaitAnswer(call);
    } else call.send(frame.value, () => this.#write(call, frames), true);
  }

  /**
   * Cancels the call if no response arrives. The peer may ignore a message, for example while it
   * finishes another snapshot, and the call must not block the next message until its deadline.
   */
  #awaitAnswer(call: OpenCall): void {
    const { setTimer, answerTimeoutMs } = this.#options;
    const before = this.#calls?.bytesReceived;
    this.#answerTimer = setTimer(answerTimeoutMs, () => {
      // The last chunks may still be in transit, so keep waiting while the peer sends data.
      if (this.#calls?.bytesReceived !== before) this.#awaitAnswer(call);
      else call.cancel();
    });
  }

  #ended(end: CallEnd, answer: Uint8Array | undefined, request: InstallSnapshot): void {
    this.#call = undefined;
    this.#answerTimer?.cancel();
    if (end.code !== CALL_STATUS.OK) this.#failed(reasonOf(end));
    else if (answer === undefined) this.#failed("the response came from a different node");
    else this.#options.onAnswer(answer, request);
  }

  #failed(reason: string): void {
    this.#calls?.close();
    this.#calls = undefined;
    this.#options.onFailed(reason);
  }
}
