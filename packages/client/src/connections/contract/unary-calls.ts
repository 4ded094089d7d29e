import { decodeWriteCommand } from "@d-engine/codec";
import { askNode } from "../../protocol/ask-node.js";
import type {
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportRequest,
  TransportRequestOf,
} from "../../protocol/client-transport.js";
import { UNARY_PATHS, unaryAnswer } from "../../protocol/unary-call.js";
import { encodeRequest } from "../../protocol/wire-messages.js";
import { notSaid } from "./not-said.js";
import { lacking, type NodeWay, OwnServices } from "./own-services.js";

/**
 * Calls with one request and one answer, to any server that has the common contract. What needs more than
 * that ends with `UNIMPLEMENTED` at one that has no more, before it is sent.
 */
export class UnaryCalls {
  readonly #way: NodeWay;
  readonly #own: OwnServices;

  constructor(way: NodeWay) {
    this.#way = way;
    this.#own = new OwnServices(way);
  }

  /** Makes one attempt. Never rejects. */
  async call(request: TransportRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    switch (request.kind) {
      case "write":
        return await this.#write(request, options);
      case "scan":
        return await this.#scan(request, options);
      case "query": {
        const answer = await this.#ask(request, options);
        if (answer.kind === "answered" || !isUnknownMethod(answer.failure)) return answer;
        return { kind: "failed", failure: lacking(this.#way.address) };
      }
      default:
        return await this.#ask(request, options);
    }
  }

  async #write(
    request: TransportRequestOf<"write">,
    options: TransportCallOptions,
  ): Promise<TransportAnswer> {
    const untilMs = this.#way.clock.nowMs() + options.timeoutMs;
    if (isOwnWrite(request.command)) {
      const has = await this.#own.look(options);
      if (typeof has !== "boolean") return { kind: "failed", failure: unsent(has) };
      if (!has) return { kind: "failed", failure: lacking(this.#way.address) };
    }
    const answer = await this.#ask(request, this.#rest(options, untilMs));
    // Each of our writes has a revision, but for those before the first.
    if (answer.kind === "failed" || !("existed" in answer.result)) return answer;
    if (answer.result.revision !== 0) return answer;
    if ((await this.#own.look(this.#rest(options, untilMs))) === true) return answer;
    const { succeeded } = answer.result;
    return {
      kind: "answered",
      result: { succeeded, revision: notSaid(), existed: notSaid() },
    };
  }

  /**
   * Other servers do not read the consistency of a scan, and answer from what they have, also when another
   * one leads by now. One that has just served a read of that consistency has all that it must have.
   */
  async #scan(
    request: TransportRequestOf<"scan">,
    options: TransportCallOptions,
  ): Promise<TransportAnswer> {
    const { consistency } = request;
    const untilMs = this.#way.clock.nowMs() + options.timeoutMs;
    if (consistency === "linearizable" || consistency === "lease") {
      const has = await this.#own.look(options);
      if (typeof has !== "boolean") return { kind: "failed", failure: has };
      if (!has) {
        const read = { kind: "read", keys: [anyKey], consistency } as const;
        const answer = await this.#ask(read, this.#rest(options, untilMs));
        if (answer.kind === "failed") return answer;
      }
    }
    return await this.#ask(request, this.#rest(options, untilMs));
  }

  async #ask(request: TransportRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    const { channel, address, headers } = this.#way;
    const answer = await askNode(channel, {
      path: UNARY_PATHS[request.kind],
      headers: headers(),
      timeoutMs: options.timeoutMs,
      address,
      body: encodeRequest(request),
      signal: options.signal,
    });
    return unaryAnswer(request, answer);
  }

  #rest({ signal }: TransportCallOptions, untilMs: number): TransportCallOptions {
    return { timeoutMs: Math.max(1, untilMs - this.#way.clock.nowMs()), signal };
  }
}

const anyKey = Uint8Array.of(0);

/**
 * Whether there is more in it than the common contract has. A session is what keeps a write that is sent
 * again from being carried out again.
 */
function isOwnWrite(command: Uint8Array): boolean {
  // Operations of the contract have tags of one byte.
  if ((command[0] ?? 0) >= 0x80) return true;
  const decoded = decodeWriteCommand(command);
  return "mark" in decoded && decoded.mark !== undefined;
}

function isUnknownMethod(failure: TransportFailure): boolean {
  return failure.kind === "refused" && failure.code === "UNIMPLEMENTED";
}

/** Only the question before the write was sent, so that there is no doubt about the write. */
function unsent({ message }: TransportFailure): TransportFailure {
  return { kind: "unreachable", message: `${message}; the write was not sent` };
}
