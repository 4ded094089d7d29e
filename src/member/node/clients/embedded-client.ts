import { checkNoOptions } from "../../../client/api/arguments/no-options.ts";
import type { Bytes } from "../../../client/api/client-types.ts";
import { PrimaryClient } from "../../../client/api/sessions/primary-client.ts";
import type { KvNode } from "../kv-node/kv-node.ts";
import { NodeBackend } from "./node-backend.ts";

/**
 * A client of a node in the same thread that never forwards. On a non-leader, writes and lease
 * reads reject with `NOT_LEADER` and a leader hint.
 */
export class EmbeddedClient extends PrimaryClient {
  readonly #backend: NodeBackend;

  constructor(node: KvNode) {
    const backend = new NodeBackend(node);
    super(backend);
    this.#backend = backend;
  }

  /** See `NodeBackend.getAtOnce`. */
  getAtOnce(key: Bytes, level: "eventual" | "lease"): Promise<Uint8Array | undefined> | undefined {
    try {
      this.checkOpen();
      return this.#backend.getAtOnce(key, level);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** See `ForwardingClient.getLocal`. */
  getLocal(key: Bytes, ...extra: []): Uint8Array | undefined {
    checkNoOptions("getLocal", extra);
    this.checkOpen();
    return this.#backend.getLocal(key);
  }
}
