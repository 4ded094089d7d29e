import type { Clock } from "@d-engine/core";
import { kvService } from "@d-engine/proto";
import type { CallChannel, CallHeaders } from "@d-engine/rpc";
import { pathOf } from "@d-engine/rpc";
import { askNode } from "../../protocol/ask-node.js";
import type { TransportCallOptions, TransportFailure } from "../../protocol/client-transport.js";

/** The way to one node. */
export interface NodeWay {
  readonly channel: CallChannel;
  /** For messages. */
  readonly address: string;
  readonly clock: Clock;
  /** Go with each call. */
  readonly headers: () => CallHeaders | undefined;
}

/** What was learned is believed for so long: another version may take the place of the node. */
const believedMs = 60_000;

const queryPath = pathOf(kvService.KvService.method.query);

/**
 * Whether a node has the services of ours that stand beside the common contract. A server that lacks them
 * does not read what they add to a write, so it must not get such a one: it would carry out less than was
 * asked for, or nothing, or end.
 */
export class OwnServices {
  readonly #way: NodeWay;
  #known: { readonly has: boolean; readonly untilMs: number } | undefined;

  constructor(way: NodeWay) {
    this.#way = way;
  }

  /** Asks the node where that is not known. Resolves with a failure when it did not answer; never rejects. */
  async look({ timeoutMs, signal }: TransportCallOptions): Promise<boolean | TransportFailure> {
    const { channel, address, clock, headers } = this.#way;
    if (this.#known !== undefined && clock.nowMs() < this.#known.untilMs) return this.#known.has;
    // A query that asks for nothing: who knows queries refuses it.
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
    this.#known = { has, untilMs: clock.nowMs() + believedMs };
    return has;
  }
}

/** Nothing was done, as the node has only the common contract, which lacks `what`. */
export function lacking(
  address: string,
  what = "transactions, ranges, leases, sessions or locks",
): TransportFailure & { readonly kind: "refused" } {
  const message =
    `${address} has only the common contract of d-engine, like the server in Rust, and that ` +
    `has no ${what}; nothing was done`;
  return { kind: "refused", code: "UNIMPLEMENTED", message };
}
