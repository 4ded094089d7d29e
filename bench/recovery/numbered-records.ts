import { randomBytes } from "node:crypto";
import type { EngineClient } from "d-engine";
import { KEY_BYTES, recordKey } from "../size/records.ts";

const batchKeys = 100;
const callers = 8;
const poolBytes = 2 ** 20;

/** Records whose values follow from their numbers, so that any copy of them can be checked. */
export class NumberedRecords {
  readonly count: number;
  readonly #valueBytes: number;
  readonly #pool: Buffer;

  constructor(totalBytes: number, valueBytes: number) {
    this.count = Math.ceil(totalBytes / (KEY_BYTES + valueBytes));
    this.#valueBytes = valueBytes;
    this.#pool = randomBytes(poolBytes + valueBytes);
  }

  async fill(client: EngineClient): Promise<void> {
    const keys = Math.min(batchKeys, Math.ceil(poolBytes / this.#valueBytes));
    let next = 0;
    const put = (n: number) =>
      ({ kind: "put", key: recordKey(n), value: this.#valueOf(n) }) as const;
    const write = async (): Promise<void> => {
      while (next < this.count) {
        const puts = Array.from({ length: Math.min(keys, this.count - next) }, () => put(next++));
        await client
          .txn()
          .then(...puts)
          .commit();
      }
    };
    await Promise.all(Array.from({ length: callers }, write));
  }

  /** Reads every record from the client's node, and resolves to the number of missing ones. */
  async check(client: EngineClient): Promise<number> {
    let found = 0;
    for await (const { entries } of client.pages({ prefix: "key/" }, { consistency: "eventual" })) {
      for (const { key, value } of entries) {
        const n = Number(Buffer.from(key).toString().slice("key/".length));
        if (!this.#valueOf(n).equals(value)) throw new Error(`record ${n} has a wrong value`);
        found++;
      }
    }
    return this.count - found;
  }

  #valueOf(n: number): Buffer {
    const from = (n * 7_919) % poolBytes;
    return this.#pool.subarray(from, from + this.#valueBytes);
  }
}
