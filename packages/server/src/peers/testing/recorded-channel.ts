import type { CallChannel, CallEnd, CallListener, CallStart } from "@d-engine/rpc";

/** A connection on which the test is the other side. */
export class RecordedChannel implements CallChannel {
  /** Requests with one answer. */
  readonly asked: { readonly call: CallStart; answer(told: Uint8Array | CallEnd): void }[] = [];
  /** Calls in which messages go on, oldest first. */
  readonly opened: {
    readonly call: CallStart;
    readonly listener: CallListener;
    /** Of each message, what is called when the connection has taken it. */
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
