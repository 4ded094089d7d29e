import { decodeWriteCommand } from "../../../wire/codec/write-command-decoder.ts";
import { askNode } from "../../protocol/ask-node.ts";
import type {
  TransportAnswer,
  TransportCallOptions,
  TransportFailure,
  TransportRequest,
  TransportRequestOf,
} from "../../protocol/client-transport.ts";
import { UNARY_PATHS, unaryAnswer } from "../../protocol/unary-call.ts";
import { encodeRequest } from "../../protocol/wire-messages.ts";
import { type CallTarget, OwnServices, unsupported } from "./own-services.ts";
import { unreported } from "./unreported.ts";

/**
 * Unary calls to any server that implements the upstream d-engine API. A request that needs an
 * unsupported feature fails with `UNIMPLEMENTED` without being sent.
 */
export class UnaryCalls {
  readonly #target: CallTarget;
  readonly #own: OwnServices;

  constructor(way: CallTarget) {
    this.#target = way;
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
        return { kind: "failed", failure: unsupported(this.#target.address) };
      }
      default:
        return await this.#ask(request, options);
    }
  }

  async #write(
    request: TransportRequestOf<"write">,
    options: TransportCallOptions,
  ): Promise<TransportAnswer> {
    const untilMs = this.#target.clock.nowMs() + options.timeoutMs;
    if (isOwnWrite(request.command)) {
      const has = await this.#own.look(options);
      if (typeof has !== "boolean") return { kind: "failed", failure: unsent(has) };
      if (!has) return { kind: "failed", failure: unsupported(this.#target.address) };
    }
    const answer = await this.#ask(request, this.#rest(options, untilMs));
    // Our servers report revision 0 only before the first change. Rust servers always report 0.
    if (answer.kind === "failed" || !("existed" in answer.result)) return answer;
    if (answer.result.revision !== 0) return answer;
    if ((await this.#own.look(this.#rest(options, untilMs))) === true) return answer;
    const { succeeded } = answer.result;
    return {
      kind: "answered",
      result: { succeeded, revision: unreported(), existed: unreported() },
    };
  }

  /**
   * Other server implementations ignore a scan's consistency level and may return stale data after
   * losing leadership. A preceding read at that level proves that the node is up to date.
   */
  async #scan(
    request: TransportRequestOf<"scan">,
    options: TransportCallOptions,
  ): Promise<TransportAnswer> {
    const { consistency } = request;
    const untilMs = this.#target.clock.nowMs() + options.timeoutMs;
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
    const { channel, address, headers } = this.#target;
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
    return { timeoutMs: Math.max(1, untilMs - this.#target.clock.nowMs()), signal };
  }
}

const anyKey = Uint8Array.of(0);

/**
 * Whether a write uses features beyond the upstream d-engine API. These include the session id and
 * sequence number, without which a resent write would be applied twice.
 */
function isOwnWrite(command: Uint8Array): boolean {
  // Operations in the upstream d-engine API have one-byte protobuf tags.
  if ((command[0] ?? 0) >= 0x80) return true;
  const decoded = decodeWriteCommand(command);
  return "mark" in decoded && decoded.mark !== undefined;
}

function isUnknownMethod(failure: TransportFailure): boolean {
  return failure.kind === "refused" && failure.code === "UNIMPLEMENTED";
}

/** Only the probe was sent, so the write definitely had no effect. */
function unsent({ message }: TransportFailure): TransportFailure {
  return { kind: "unreachable", message: `${message}; the write was not sent` };
}
