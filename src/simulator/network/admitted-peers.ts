import type { NodeId } from "../../base/ids.ts";
import type { PeerAdmission, Refused } from "../../member/node/members/peer-admission.ts";
import type { Message } from "../../raft/message.ts";
import type { CallHeaders, ReceivedHeaders } from "../../wire/rpc/call-types.ts";
import type { Process } from "../world/process.ts";

/** A message's sender, as identified by its connection. */
export interface Sender {
  readonly process: Process;
  /** The sender's handshake headers, captured at send time for a new connection. */
  readonly headers: () => CallHeaders;
}

/**
 * The peers that one process has admitted. Both ends of a connection run the production handshake
 * once, and messages from a refused peer are dropped (rule: node-identity).
 */
export class AdmittedPeers {
  readonly #admission: PeerAdmission;
  readonly #addressOf: (id: number) => string;
  /** The admitted processes on inbound and on outbound connections, by node id. */
  readonly #callers = new Map<number, Process>();
  readonly #answerers = new Map<number, Process>();

  constructor(admission: PeerAdmission, addressOf: (id: number) => string) {
    this.#admission = admission;
    this.#addressOf = addressOf;
  }

  /** Returns why the sender is refused, or `undefined` if it is admitted. */
  refuse(from: number, sender: Sender, message: Message): Refused | undefined {
    const answers = message.kind.endsWith("Response");
    const known = answers ? this.#answerers : this.#callers;
    // In production, each vote is a call of its own, with a handshake in both directions.
    const isVote = message.kind === "requestVote" || message.kind === "requestVoteResponse";
    if (known.get(from) === sender.process && !isVote) return undefined;
    const headers = receivedOf(sender.headers());
    const admitted = answers
      ? this.#admission.admitAnswerer(headers, from as NodeId, this.#addressOf(from))
      : this.#admission.admitCaller(headers);
    if ("reason" in admitted) {
      // A removed leader transfers leadership after peers may have applied its removal.
      const handsOver = message.kind === "timeoutNow" && admitted.removed !== undefined;
      return handsOver ? undefined : admitted;
    }
    known.set(from, sender.process);
    return undefined;
  }

  /** Handles a member's handshake response. */
  onHandshakeResponse(from: number, sender: Sender): void {
    const address = this.#addressOf(from);
    const admitted = this.#admission.admitAnswerer(
      receivedOf(sender.headers()),
      from as NodeId,
      address,
    );
    if (!("reason" in admitted)) this.#answerers.set(from, sender.process);
  }

  /** Whether this exact process has been admitted, in either direction. */
  has(process: Process): boolean {
    const { nodeId } = process;
    return this.#callers.get(nodeId) === process || this.#answerers.get(nodeId) === process;
  }

  /** Whether this process was admitted as member `id` on an outbound connection. */
  isAnswerer(id: number, process: Process): boolean {
    return this.#answerers.get(id) === process;
  }

  /** Forgets a node whose connections have closed. */
  forget(id: number): void {
    this.#callers.delete(id);
    this.#answerers.delete(id);
  }
}

export function receivedOf(headers: CallHeaders): ReceivedHeaders {
  return { get: (name) => (headers[name] === undefined ? [] : [headers[name]]) };
}
