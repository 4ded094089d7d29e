import type { NodeId } from "../../../base/ids.ts";
import type { ServedCall } from "../../node/streams/served-call.ts";

interface Registered {
  readonly stream: ServedCall;
  queuedBytes: number;
}

/**
 * The append streams that peers have opened to this node, which also carry the responses. Each peer
 * has at most one: a new stream means that the peer has abandoned its previous connection.
 */
export class InboundStreams {
  readonly #queueBytesMax: number;
  readonly #streams = new Map<NodeId, Registered>();

  constructor(queueBytesMax: number) {
    this.#queueBytesMax = queueBytesMax;
  }

  get count(): number {
    return this.#streams.size;
  }

  add(peer: NodeId, stream: ServedCall): void {
    const previous = this.#streams.get(peer);
    this.#streams.set(peer, { stream, queuedBytes: 0 });
    previous?.stream.end();
  }

  remove(peer: NodeId, stream: ServedCall): void {
    if (this.#streams.get(peer)?.stream === stream) this.#streams.delete(peer);
  }

  /** Returns false and drops the response if the peer has no stream or reads too slowly. */
  send(peer: NodeId, bytes: Uint8Array): boolean {
    const registered = this.#streams.get(peer);
    if (registered === undefined) return false;
    if (registered.queuedBytes + bytes.length > this.#queueBytesMax) {
      this.#streams.delete(peer);
      registered.stream.drop();
      return false;
    }
    registered.queuedBytes += bytes.length;
    registered.stream.send(bytes, () => {
      registered.queuedBytes -= bytes.length;
    });
    return true;
  }

  close(): void {
    for (const { stream } of this.#streams.values()) stream.end();
    this.#streams.clear();
  }
}
