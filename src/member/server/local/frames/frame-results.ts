import type { Socket } from "node:net";
import { invariant } from "../../../../base/invariant.ts";
import { LOCAL_FLAG, LOCAL_FRAME, LocalFrameWriter } from "../../../../wire/codec/local-frames.ts";
import type { SessionResult } from "../../../../wire/codec/session-message.ts";
import { encodeSessionResponse } from "../../../../wire/codec/session-response-encoder.ts";
import type { LongResult } from "../../../node/streams/operations/long-result.ts";
import type { ResultSink } from "../../../node/streams/operations/node-operations.ts";

export interface FrameResultsSetup {
  readonly socket: Socket;
  readonly onAnswered: (id: number) => void;
  /** Called after each flush, and when the guest has read everything. */
  readonly onProgress: () => void;
}

const settled = Promise.resolve();

/**
 * Writes the host's frames to one guest. A microtask flushes them, so the results of one group
 * commit, or of one batch of reads, share a socket write and none waits for a later result.
 */
export class FrameResults implements ResultSink {
  /** The bytes that the socket has not taken yet, as of the last flush, and the payloads since. */
  unreadBytes = 0;
  readonly #setup: FrameResultsSetup;
  readonly #writer: LocalFrameWriter;
  #isScheduled = false;

  constructor(setup: FrameResultsSetup) {
    this.#setup = setup;
    this.#writer = new LocalFrameWriter(setup.socket.write.bind(setup.socket));
    setup.socket.on("drain", this.flush);
  }

  add(result: SessionResult): void {
    const { id } = result;
    if (result.kind === "write") {
      const flags =
        (result.succeeded ? LOCAL_FLAG.succeeded : 0) | (result.existed ? LOCAL_FLAG.existed : 0);
      this.send(LOCAL_FRAME.result, id, result.revision, flags, result.detail);
    } else if (result.kind === "read") {
      const value = result.values[0];
      this.send(LOCAL_FRAME.result, id, 0, value === undefined ? 0 : LOCAL_FLAG.existed, value);
    } else if (result.kind === "query") {
      this.send(LOCAL_FRAME.result, id, 0, 0, result.answer);
    } else {
      this.send(LOCAL_FRAME.failure, id, 0, 0, encodeSessionResponse({ results: [result] }));
    }
    this.#setup.onAnswered(id);
  }

  addLong(result: LongResult): void {
    const whole = result.take(Number.POSITIVE_INFINITY, true);
    invariant(whole?.last === true, "a result without a size limit has one part");
    this.add(whole.result);
  }

  send(kind: number, id: number, number = 0, flags = 0, payload?: Uint8Array): void {
    this.#writer.add(kind, id, number, flags, payload);
    this.unreadBytes += payload?.length ?? 0;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void settled.then(this.flush);
  }

  readonly flush = (): void => {
    const { socket, onProgress } = this.#setup;
    this.#isScheduled = false;
    this.#writer.flush();
    // Only a socket that needs a drain reports when it has caught up. Others hold a few KiB at most.
    this.unreadBytes = socket.writableNeedDrain ? socket.writableLength : 0;
    onProgress();
  };
}
