import type { Clock } from "../../../base/ports/clock.ts";
import { checkNoOptions } from "../../../client/api/arguments/no-options.ts";
import type { Bytes } from "../../../client/api/client-types.ts";
import type { EncodingClient } from "../../../client/api/kv/encoding-client.ts";
import { PrimaryClient } from "../../../client/api/sessions/primary-client.ts";
import type { KvNode } from "../kv-node/kv-node.ts";
import { LeaderLink } from "./leader-link.ts";
import { NodeBackend } from "./node-backend.ts";

export interface ForwardingClientSetup {
  readonly node: KvNode;
  readonly clock: Clock;
  /** Timeout for calls that do not set their own. */
  readonly timeoutMs: number;
  /** Creates a client for the other members. Called once, on first use. */
  readonly connectPeers: () => EncodingClient;
  /** Whether other clients use the same client for the other members, so that it must stay open. */
  readonly sharesPeers?: boolean;
}

/**
 * The client of an engine in this thread. It serves calls in memory where the local node can, and
 * forwards the rest to the current leader. Watches report the changes that the local node applies.
 */
export class ForwardingClient extends PrimaryClient {
  readonly #backend: NodeBackend;

  constructor(setup: ForwardingClientSetup) {
    const link = new LeaderLink({ ...setup, connect: setup.connectPeers });
    const backend = new NodeBackend(setup.node, link);
    super(backend);
    this.#backend = backend;
  }

  /**
   * Returns this node's current value for `key`, like a synchronous `eventual` read. Throws
   * `EngineError` `CLOSED` if the engine is not running.
   */
  getLocal(key: Bytes, ...extra: []): Uint8Array | undefined {
    checkNoOptions("getLocal", extra);
    this.checkOpen();
    return this.#backend.getLocal(key);
  }
}
