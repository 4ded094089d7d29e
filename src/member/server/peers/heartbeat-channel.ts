import { LOG_ORIGIN, type LogIndex } from "../../../base/ids.ts";
import type { AppendEntries } from "../../../raft/message.ts";
import { encodeAppendEntriesRequest } from "../../../wire/codec/append-entries-request.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { CallChannel, CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import { PEER_PATHS } from "../wire/peer-methods.ts";

export interface HeartbeatChannelOptions {
  /** Opens a dedicated connection. On a shared one, heartbeats would queue behind other data. */
  readonly dial: () => CallChannel;
  readonly headers: () => CallHeaders;
  /** Returns why the responding node is not the expected peer, or `undefined` if it is. */
  readonly refuse: (headers: ReceivedHeaders) => string | undefined;
  readonly onAnswer: (bytes: Uint8Array) => void;
  /** Timeout for each heartbeat. */
  readonly timeoutMs: number;
}

/** Maximum heartbeats in flight. More would add no information. */
const beatsMax = 4;

/**
 * Sends heartbeats on a separate connection while a large entry blocks the append stream. On a slow
 * link, such an entry can take longer than an election timeout, so queued heartbeats and their
 * responses would arrive too late. These heartbeats use the start of the log, where all logs match,
 * as their previous entry, so they can safely overtake the large entry.
 */
export class HeartbeatChannel {
  readonly #options: HeartbeatChannelOptions;
  #calls: CallChannel | undefined;
  #beats = 0;

  constructor(options: HeartbeatChannelOptions) {
    this.#options = options;
  }

  /** Sends a heartbeat with the same leader and round as `heartbeat`. */
  beat(heartbeat: AppendEntries): void {
    if (this.#beats >= beatsMax) return;
    const { dial, headers, refuse, onAnswer, timeoutMs } = this.#options;
    const request = encodeAppendEntriesRequest({
      ...heartbeat,
      prev: LOG_ORIGIN,
      leaderCommit: 0 as LogIndex,
    });
    this.#calls ??= dial();
    const calls = this.#calls;
    let accepted = false;
    const call = {
      path: PEER_PATHS.appendEntries,
      headers: headers(),
      timeoutMs,
      greeted: (answer: ReceivedHeaders) => {
        accepted = refuse(answer) === undefined;
      },
    };
    this.#beats += 1;
    calls.ask(call, request, (answer) => {
      if (this.#calls !== calls) return;
      this.#beats -= 1;
      if (answer instanceof Uint8Array) {
        if (accepted) onAnswer(answer);
      } else if (answer.code !== CALL_STATUS.DEADLINE_EXCEEDED) this.close();
    });
  }

  /** Closes the connection. The next heartbeat reopens it. */
  close(): void {
    const calls = this.#calls;
    this.#calls = undefined;
    this.#beats = 0;
    calls?.close();
  }
}
