import {
  CALL_STATUS,
  type CallChannel,
  type CallHeaders,
  type OpenCall,
  type ReceivedHeaders,
} from "@d-engine/rpc";
import { PEER_PATHS } from "./peer-methods.js";

export interface ReadIndexStreamOptions {
  readonly calls: CallChannel;
  /** Who this node is, as it is when a call begins. */
  readonly headers: () => CallHeaders;
  /** Why the answering node is not the one meant; `undefined` when it is. */
  readonly refuse: (headers: ReceivedHeaders) => string | undefined;
  readonly onAnswer: (bytes: Uint8Array) => void;
  /** Asks by a call of its own. */
  readonly call: (bytes: Uint8Array) => void;
}

/**
 * Questions for a read index, which a follower asks for each linearizable read that finds none under
 * way. In one stream they take half of the processor time that a call for each takes. A peer of a
 * version that knows calls alone is asked by those. What is lost with the stream the core asks again.
 */
export class ReadIndexStream {
  readonly #options: ReadIndexStreamOptions;
  #stream: OpenCall | undefined;
  #isUnknown = false;
  /** Asked before the peer has said that it knows the stream. */
  #early: Uint8Array[] | undefined;

  constructor(options: ReadIndexStreamOptions) {
    this.#options = options;
  }

  ask(bytes: Uint8Array): void {
    if (this.#isUnknown) {
      this.#options.call(bytes);
      return;
    }
    this.#stream ??= this.#open();
    this.#early?.push(bytes);
    this.#stream.send(bytes);
  }

  close(): void {
    this.#stream?.cancel();
    this.#stream = undefined;
  }

  #open(): OpenCall {
    const { calls, headers, refuse, onAnswer } = this.#options;
    this.#early = [];
    const start = {
      path: PEER_PATHS.streamReadIndex,
      isGathered: true,
      headers: headers(),
      greeted: (answer: ReceivedHeaders) => {
        this.#early = undefined;
        if (refuse(answer) === undefined) return;
        if (this.#stream === stream) this.#stream = undefined;
        stream.cancel();
      },
    };
    const stream = calls.open(start, {
      received: (bytes) => {
        if (this.#stream === stream) onAnswer(bytes);
      },
      ended: ({ code }) => {
        if (this.#stream !== stream) return;
        this.#stream = undefined;
        if (code === CALL_STATUS.UNIMPLEMENTED) this.#askEarlyByCalls();
      },
    });
    return stream;
  }

  #askEarlyByCalls(): void {
    this.#isUnknown = true;
    for (const bytes of this.#early ?? []) this.#options.call(bytes);
  }
}
