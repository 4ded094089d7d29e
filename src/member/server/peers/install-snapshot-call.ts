import type { NodeId } from "../../../base/ids.ts";
import type { InstallSnapshot, InstallSnapshotResponse } from "../../../raft/message.ts";
import {
  type ServedCall,
  type ServedStream,
  type ServeStream,
  StatusError,
} from "../../node/streams/served-call.ts";
import { InstallWindow } from "./install-window.ts";
import { memberStream } from "./member-stream.ts";
import type { PeerTransport } from "./peer-transport.ts";
import { decodeChunk, encodeSnapshotResponse, snapshotTag } from "./snapshot-codec.ts";

/** Concurrent calls allowed per peer: the current one, plus one on an abandoned connection. */
const callsPerPeerMax = 2;

/**
 * Serves the InstallSnapshot RPC. A call from a leader running this implementation is delivered to
 * the node as one message. A call larger than `installBytesMax` is split into several messages,
 * each delivered after the node has responded to the previous one. The call ends at the first
 * response that does not ask for the next chunk.
 */
export function installSnapshot(transport: PeerTransport): ServeStream {
  const { admission } = transport;
  const open = new Map<NodeId, number>();
  return memberStream(admission, (call, { nodeId: from }) => {
    const count = open.get(from) ?? 0;
    if (count >= callsPerPeerMax) {
      const details = `node ${from} already has ${count} InstallSnapshot calls in flight`;
      throw new StatusError("RESOURCE_EXHAUSTED", details);
    }
    open.set(from, count + 1);
    call.greet(admission.ownHeaders());
    call.acceptAnySize?.();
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
  /** Cancels the wait for the node's pending response. */
  #cancelWait: (() => void) | undefined;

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
      throw this.#malformed(error);
    }
    if (this.#window.isFull) this.#deliver(this.#window.take()!);
  }

  inputEnded(): void {
    this.#inputEnded = true;
    if (this.#cancelWait === undefined) this.#finish();
  }

  closed(): void {
    this.#cancelWait?.();
    this.#atEnd();
  }

  /** Delivers the message to the node and pauses the stream until the node responds. */
  #deliver(message: InstallSnapshot): void {
    this.#call.setPaused(true);
    this.#cancelWait = this.#transport.pending.add(this.#from, {
      kind: "installSnapshotResponse",
      tag: snapshotTag(message.label.lastIncluded),
      answer: (answer) => this.#answered(message, answer as InstallSnapshotResponse),
    });
    this.#transport.deliver(this.#from, message);
  }

  #answered({ term }: InstallSnapshot, answer: InstallSnapshotResponse): void {
    this.#cancelWait = undefined;
    this.#answer = answer;
    const wantsNext = answer.term <= term && answer.nextChunk === this.#window.nextSequence;
    if (answer.installed || !wantsNext) this.#end(answer);
    else if (this.#inputEnded) this.#finish();
    else this.#call.setPaused(false);
  }

  #finish(): void {
    const rest = this.#window.take();
    if (rest !== undefined) this.#deliver(rest);
    else if (this.#answer !== undefined) this.#end(this.#answer);
    else throw this.#malformed(new RangeError("the call contains no chunks"));
  }

  #end(answer: InstallSnapshotResponse): void {
    this.#call.send(encodeSnapshotResponse(answer));
    this.#call.end();
  }

  #malformed(error: unknown): StatusError {
    this.#transport.metrics.malformedMessages++;
    const details = `malformed snapshot from node ${this.#from}: ${String(error)}`;
    return new StatusError("INVALID_ARGUMENT", details);
  }
}
