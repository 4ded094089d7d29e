import type { Clock } from "../../../base/ports/clock.ts";
import { kvService } from "../../../wire/proto/index.ts";
import type { CallChannel, CallHeaders } from "../../../wire/rpc/call-types.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import { askNode } from "../../protocol/ask-node.ts";
import type { TransportCallOptions, TransportFailure } from "../../protocol/client-transport.ts";

/** Everything needed to call one node. */
export interface CallTarget {
  readonly channel: CallChannel;
  /** Used in error messages. */
  readonly address: string;
  readonly clock: Clock;
  /** Returns the headers to send with each call. */
  readonly headers: () => CallHeaders | undefined;
}

/** How long a probe result is cached. It must expire because the node may change version. */
const cacheTtlMs = 60_000;

const queryPath = pathOf(kvService.KvService.method.query);

/**
 * Detects whether a node has this project's services in addition to the upstream d-engine API. A
 * server without them ignores our extra write fields, so it could partially apply a write that uses
 * them, skip it, or exit.
 */
export class OwnServices {
  readonly #target: CallTarget;
  #known: { readonly has: boolean; readonly untilMs: number } | undefined;

  constructor(way: CallTarget) {
    this.#target = way;
  }

  /** Probes the node unless cached. Resolves to a failure instead of rejecting. */
  async look({ timeoutMs, signal }: TransportCallOptions): Promise<boolean | TransportFailure> {
    const { channel, address, clock, headers } = this.#target;
    if (this.#known !== undefined && clock.nowMs() < this.#known.untilMs) return this.#known.has;
    // Send an empty query. Only a node without the service returns UNIMPLEMENTED.
    const answer = await askNode(channel, {
      path: queryPath,
      headers: headers(),
      timeoutMs,
      address,
      body: new Uint8Array(0),
      signal,
    });
    if (!(answer instanceof Uint8Array) && answer.kind !== "refused") return answer;
    const has = answer instanceof Uint8Array || answer.code !== "UNIMPLEMENTED";
    this.#known = { has, untilMs: clock.nowMs() + cacheTtlMs };
    return has;
  }
}

/** Builds the `UNIMPLEMENTED` failure for a feature that the upstream d-engine API lacks. */
export function unsupported(
  address: string,
  what = "transactions, ranges, leases, sessions or locks",
): TransportFailure & { readonly kind: "refused" } {
  const message =
    `${address} implements only the upstream d-engine API, like the Rust server, and does ` +
    `not support ${what}; the request had no effect`;
  return { kind: "refused", code: "UNIMPLEMENTED", message };
}
