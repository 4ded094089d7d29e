import { EngineError } from "../../../base/errors.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import { type ChannelRequest, decodeChannelRequest } from "../../../wire/codec/channel.ts";
import { asChannelResult } from "../../../wire/codec/channel-query.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import type { KvQueryResult } from "../../../wire/codec/kv-command.ts";
import { ChannelHub } from "../channels/channel-hub.ts";
import type { Driver } from "../driver/driver.ts";
import { accessOf } from "./caller.ts";
import type { QueryRequestOptions } from "./local-node.ts";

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
