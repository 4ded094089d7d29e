import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Bytes } from "../../client/api/client-types.ts";
import type { PutOptions } from "../../client/api/engine-client.ts";
import { toBytes } from "../../client/api/to-bytes.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { keyString, type PrefixFollower } from "../follow/prefix-follower.ts";

export interface MapWriterSetup {
  readonly client: CoordinationClient;
  readonly prefix: string;
  readonly follower: Pick<PrefixFollower, "records" | "bytes">;
  readonly entriesMax: number;
  readonly bytesMax: number;
  readonly isLive: () => boolean;
}

/**
 * How many keys other processes may add before this one sees them. Further than this from the limit,
 * a plain put is enough. It is cheaper, and every server supports it.
 */
const unseenKeysMax = 2_000;

/** Writes a map's values, and refuses those that would break the map in every process. */
export class MapWriter {
  readonly #setup: MapWriterSetup;
  #pendingKeys = 0;
  #pendingBytes = 0;

  constructor(setup: MapWriterSetup) {
    this.#setup = setup;
  }

  /**
   * Resolves to the revision of the write.
   *
   * @throws EngineError `RATE_LIMITED` if the map is full; nothing is written then
   */
  async put(key: string, value: Bytes, options: Omit<PutOptions, "lease">): Promise<number> {
    const { client, follower, entriesMax, bytesMax, isLive } = this.#setup;
    const keyBytes = toBytes(key, "key");
    const known = follower.records.get(keyString(keyBytes));
    const bytes = toBytes(value, "value").length - (known?.value.length ?? -keyBytes.length);
    const added = Math.max(0, bytes);
    if (added > 0 && follower.bytes + this.#pendingBytes + added > bytesMax) {
      throw this.#full(`bytesMax = ${bytesMax}`);
    }
    const room = entriesMax - follower.records.size - this.#pendingKeys;
    this.#pendingKeys += 1;
    this.#pendingBytes += added;
    try {
      const revision =
        room > unseenKeysMax && isLive() ? undefined : await this.#putIfRoom(key, value, options);
      if (revision !== undefined) return revision;
      if (known === undefined && room <= 0) throw this.#full(`entriesMax = ${entriesMax}`);
      return (await client.put(key, value, options)).revision;
    } finally {
      this.#pendingKeys -= 1;
      this.#pendingBytes -= added;
    }
  }

  /** Lets the store count the keys. Resolves to `undefined` if it refuses that. */
  async #putIfRoom(
    key: string,
    value: Bytes,
    { ttlMs, expiresAt, ...bounds }: Omit<PutOptions, "lease">,
  ): Promise<number | undefined> {
    const { client, prefix, entriesMax } = this.#setup;
    const ends = {
      ...(ttlMs !== undefined && { ttlMs }),
      ...(expiresAt !== undefined && { expiresAt }),
    };
    const put = { kind: "put", key, value, ...ends } as const;
    const result = await client
      .txn()
      .if({ key: { prefix }, count: { less: entriesMax } })
      .then(put)
      // biome-ignore lint/suspicious/noThenProperty: `then` is the transaction's success branch
      .else({ kind: "txn", if: [{ key, exists: true }], then: [put] })
      .commit(bounds)
      .catch((error: unknown) => {
        // A user may be allowed to write the keys but not to read them. If the put itself is at
        // fault, the plain put reports that again.
        if (isEngineError(error, "INVALID_REQUEST") || isEngineError(error, "PERMISSION_DENIED"))
          return undefined;
        throw error;
      });
    if (result === undefined) return undefined;
    const [inner] = result.results;
    if (result.succeeded || (inner?.kind === "txn" && inner.succeeded)) return result.revision;
    throw this.#full(`entriesMax = ${entriesMax}`);
  }

  #full(limit: string): EngineError {
    const what = `the map of ${this.#setup.prefix} is full (${limit}), so the value was not written`;
    return new EngineError("RATE_LIMITED", `${what}; delete keys, or raise the limit everywhere`);
  }
}
