import type {
  CallChannel,
  CallEnd,
  CallListener,
  CallStart,
} from "../../../../wire/rpc/call-types.ts";

/** A fake channel that records calls, so that the test can play the peer. */
export class RecordedChannel implements CallChannel {
  /** Unary calls, oldest first. */
  readonly asked: { readonly call: CallStart; answer(told: Uint8Array | CallEnd): void }[] = [];
  /** Streaming calls, oldest first. */
  readonly opened: {
    readonly call: CallStart;
    readonly listener: CallListener;
    /** The flush callback of each sent message. */
    readonly taken: (() => void)[];
  }[] = [];
  bytesReceived: number | undefined;
  isClosed = false;

  ask(call: CallStart, _: Uint8Array, answer: (told: Uint8Array | CallEnd) => void): () => void {
    this.asked.push({ call, answer });
    return () => undefined;
  }

  open(call: CallStart, listener: CallListener): ReturnType<CallChannel["open"]> {
    const taken: (() => void)[] = [];
    this.opened.push({ call, listener, taken });
    const nothing = (): void => undefined;
    const send = (_: Uint8Array, done = nothing): void => void taken.push(done);
    return { send, end: nothing, cancel: nothing, pause: nothing, resume: nothing };
  }

  close(): void {
    this.isClosed = true;
  }
}
