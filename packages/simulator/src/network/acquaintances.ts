import type { Message, NodeId } from "@d-engine/core";
import type { PeerAdmission, Refused } from "@d-engine/node";
import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";
import type { Process } from "../world/process.js";

/** Who a message comes from, as its connection says. */
export interface Sender {
  readonly process: Process;
  /** What the node says of itself, as it did when it sent if they had not met. */
  readonly headers: () => CallHeaders;
}

/**
 * Whom one process has met. Connections between nodes begin with the production handshake, on both
 * ends: who is refused there is not believed a word (rule R13). A look holds for as long as the
 * connection does.
 */
export class Acquaintances {
  readonly #admission: PeerAdmission;
  readonly #addressOf: (id: number) => string;
  /** Processes that call this node, and those that answer it, by their node ids. */
  readonly #callers = new Map<number, Process>();
  readonly #answerers = new Map<number, Process>();

  constructor(admission: PeerAdmission, addressOf: (id: number) => string) {
    this.#admission = admission;
    this.#addressOf = addressOf;
  }

  /** Why what `from` sends is not believed; `undefined` when it is. */
  refuse(from: number, sender: Sender, message: Message): Refused | undefined {
    const answers = message.kind.endsWith("Response");
    const known = answers ? this.#answerers : this.#callers;
    if (known.get(from) === sender.process) return undefined;
    const headers = receivedOf(sender.headers());
    const admitted = answers
      ? this.#admission.admitAnswerer(headers, from as NodeId, this.#addressOf(from))
      : this.#admission.admitCaller(headers);
    if ("reason" in admitted) {
      // A leader that was removed hands over when its removal is applied, elsewhere too.
      const handsOver = message.kind === "timeoutNow" && admitted.removed !== undefined;
      return handsOver ? undefined : admitted;
    }
    known.set(from, sender.process);
    return undefined;
  }

  /** A member that was called has answered, and says who it is. */
  greetedBy(from: number, sender: Sender): void {
    const address = this.#addressOf(from);
    const admitted = this.#admission.admitAnswerer(
      receivedOf(sender.headers()),
      from as NodeId,
      address,
    );
    if (!("reason" in admitted)) this.#answerers.set(from, sender.process);
  }

  /** Whether this very process has called, or answered. */
  has(process: Process): boolean {
    const { nodeId } = process;
    return this.#callers.get(nodeId) === process || this.#answerers.get(nodeId) === process;
  }

  /** Whether the process has answered this one under this id. */
  isAnswerer(id: number, process: Process): boolean {
    return this.#answerers.get(id) === process;
  }

  /** The connections with this node have ended. */
  forget(id: number): void {
    this.#callers.delete(id);
    this.#answerers.delete(id);
  }
}

export function receivedOf(headers: CallHeaders): ReceivedHeaders {
  return { get: (name) => (headers[name] === undefined ? [] : [headers[name]]) };
}
