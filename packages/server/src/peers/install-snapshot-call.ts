import type { InstallSnapshot, InstallSnapshotResponse, NodeId } from "@d-engine/core";
import { type ServedCall, type ServedStream, type ServeStream, StatusError } from "@d-engine/node";
import { InstallWindow } from "./install-window.js";
import { memberStream } from "./member-stream.js";
import type { PeerTransport } from "./peer-transport.js";
import { decodeChunk, encodeSnapshotResponse, snapshotTag } from "./snapshot-codec.js";

/** Calls of one peer at a time: its present one, and one whose connection it has given up. */
const callsPerPeerMax = 2;

/**
 * Takes one InstallSnapshot call. What our leaders send is one message for the node; a call with
 * more than `installBytesMax` becomes several, the next when the node has answered the last, and
 * ends with the answer that does not ask for the chunk that follows.
 */
export function installSnapshot(transport: PeerTransport): ServeStream {
  const { admission } = transport;
  const open = new Map<NodeId, number>();
  return memberStream(admission, (call, { nodeId: from }) => {
    const count = open.get(from) ?? 0;
    if (count >= callsPerPeerMax) {
      const details = `${count} calls of node ${from} with a snapshot are under way`;
      throw new StatusError("RESOURCE_EXHAUSTED", details);
    }
    open.set(from, count + 1);
    call.greet(admission.ownHeaders());
    return new InstallCall(call, from, transport, () => {
      const rest = open.get(from)! - 1;
      if (rest > 0) open.set(from, rest);
      else open.delete(from);
    });
  });
}

class InstallCall implements ServedStream {
  readonly #call: ServedCall;
  readonly #from: NodeId;
  readonly #transport: PeerTransport;
  readonly #window: InstallWindow;
  readonly #atEnd: () => void;
  #inputEnded = false;
  #answer: InstallSnapshotResponse | undefined;
  /** Gives up the question that the node has not answered yet. */
  #forget: (() => void) | undefined;

  constructor(call: ServedCall, from: NodeId, transport: PeerTransport, atEnd: () => void) {
    this.#call = call;
    this.#from = from;
    this.#transport = transport;
    this.#window = new InstallWindow(from, transport.installBytesMax);
    this.#atEnd = atEnd;
  }

  received(bytes: Uint8Array): void {
    try {
      this.#window.add(decodeChunk(bytes));
    } catch (error) {
      throw this.#unreadable(error);
    }
    if (this.#window.isFull) this.#ask(this.#window.take()!);
  }

  inputEnded(): void {
    this.#inputEnded = true;
    if (this.#forget === undefined) this.#finish();
  }

  closed(): void {
    this.#forget?.();
    this.#atEnd();
  }

  /** Hands the message to the node; more chunks wait until it has answered. */
  #ask(message: InstallSnapshot): void {
    this.#call.setPaused(true);
    this.#forget = this.#transport.pending.add(this.#from, {
      kind: "installSnapshotResponse",
      tag: snapshotTag(message.label.lastIncluded),
      answer: (answer) => this.#answered(message, answer as InstallSnapshotResponse),
    });
    this.#transport.deliver(this.#from, message);
  }

  #answered({ term }: InstallSnapshot, answer: InstallSnapshotResponse): void {
    this.#forget = undefined;
    this.#answer = answer;
    const goesOn = answer.term <= term && answer.nextChunk === this.#window.nextSequence;
    if (answer.installed || !goesOn) this.#end(answer);
    else if (this.#inputEnded) this.#finish();
    else this.#call.setPaused(false);
  }

  #finish(): void {
    const rest = this.#window.take();
    if (rest !== undefined) this.#ask(rest);
    else if (this.#answer !== undefined) this.#end(this.#answer);
    else throw this.#unreadable(new RangeError("it has no chunk"));
  }

  #end(answer: InstallSnapshotResponse): void {
    this.#call.send(encodeSnapshotResponse(answer));
    this.#call.end();
  }

  #unreadable(error: unknown): StatusError {
    this.#transport.metrics.malformedMessages++;
    const details = `the snapshot of node ${this.#from} cannot be read: ${String(error)}`;
    return new StatusError("INVALID_ARGUMENT", details);
  }
}
