import { CodecError, type KvQueryResult } from "@d-engine/codec";
import {
  asChannelResult,
  type ChannelRequest,
  decodeChannelRequest,
} from "@d-engine/codec/internal";
import { EngineError } from "@d-engine/core";
import type { KvStateMachine, WriteOutcome } from "@d-engine/kv";
import { ChannelHub } from "../channels/channel-hub.js";
import type { Driver } from "../driver/driver.js";
import { accessOf } from "./caller.js";
import type { QueryRequestOptions } from "./local-node.js";

export interface NodeChannelsSetup {
  readonly driver: Driver<WriteOutcome>;
  readonly store: KvStateMachine;
  /** Throws unless this node is a leader that serves. */
  readonly checkLeads: () => void;
}

/** Serves the requests of channels while this node leads. A hub's links last for one term. */
export class NodeChannels {
  readonly hub: ChannelHub;
  readonly #setup: NodeChannelsSetup;

  constructor(setup: NodeChannelsSetup) {
    const { driver } = setup;
    this.#setup = setup;
    this.hub = new ChannelHub({
      clock: driver.time.clock,
      random: () => driver.random.next(),
    });
    driver.leader.subscribe(() => this.hub.clear());
  }

  /** Serves an encoded `ChannelRequest`. */
  async serve(bytes: Uint8Array, options: QueryRequestOptions = {}): Promise<KvQueryResult> {
    const { driver, store, checkLeads } = this.#setup;
    const { caller, signal, timeoutMs, waitMsMax = Number.POSITIVE_INFINITY } = options;
    const access = () => accessOf(store.auth, caller);
    checkLeads();
    const request = requestOf(bytes);
    request.waitMs = Math.min(request.waitMs, waitMsMax);
    if (request.action === "receive") {
      signal?.throwIfAborted();
      return asChannelResult(await this.hub.serve(request, access, signal));
    }
    // A deposed leader would acknowledge a message that the new leader's subscribers never get.
    await driver.readInTurn(confirmed, { timeoutMs, signal, confirmsLeader: true });
    checkLeads();
    return asChannelResult(await this.hub.serve(request, access));
  }
}

function confirmed(): undefined {
  return undefined;
}

function requestOf(bytes: Uint8Array): ChannelRequest {
  try {
    return decodeChannelRequest(bytes);
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    const message = `the request of a channel is invalid: ${cause.message}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}
