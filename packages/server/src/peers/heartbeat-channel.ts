import { encodeAppendEntriesRequest } from "@d-engine/codec";
import { type AppendEntries, LOG_ORIGIN, type LogIndex } from "@d-engine/core";
import {
  CALL_STATUS,
  type CallChannel,
  type CallHeaders,
  type ReceivedHeaders,
} from "@d-engine/rpc";
import { PEER_PATHS } from "./peer-methods.js";

export interface PulseOptions {
  /** A connection of its own: on any other a beat would stand behind what is being sent. */
  readonly dial: () => CallChannel;
  readonly headers: () => CallHeaders;
  /** Why the answering node is not the one meant; `undefined` when it is. */
  readonly refuse: (headers: ReceivedHeaders) => string | undefined;
  readonly onAnswer: (bytes: Uint8Array) => void;
  /** Deadline of one beat. */
  readonly timeoutMs: number;
}

/** Beats that wait for an answer; more say nothing new. */
const beatsMax = 4;

/**
 * Heartbeats that overtake a large entry. Over a narrow way one takes longer than an election timeout, and
 * the heartbeats behind it on the append stream come too late for the follower, and their answers for the
 * leader. These stand at the beginning of the log, where all logs agree, so that overtaking does no harm.
 */
export class HeartbeatChannel {
  readonly #options: PulseOptions;
  #calls: CallChannel | undefined;
  #beats = 0;

  constructor(options: PulseOptions) {
    this.#options = options;
  }

  /** Tells the peer of the same leader and round as `heartbeat`. */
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

  /** Until the next beat. */
  close(): void {
    const calls = this.#calls;
    this.#calls = undefined;
    this.#beats = 0;
    calls?.close();
  }
}
