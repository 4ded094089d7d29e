import { withLock } from "@d-engine/coordination";
import type { ScaleStore } from "./scale-store.js";

/** A kind of call whose cost must follow from what it answers or changes, and not from the store. */
export interface ScaleRow {
  readonly name: string;
  /** What ten times the keys may do to the cost of a call. */
  readonly grows: "not" | "with the keys";
  readonly calls: number;
  /** Makes ready what a repetition needs, at no charge, and returns the call. */
  prepare(store: ScaleStore): Promise<() => Promise<unknown>>;
}

const all = { prefix: "keys/" };

/** Of all keys, those that a row deletes or changes. */
const partOf = ({ keys }: ScaleStore): number => Math.max(10, Math.floor(keys / 20));

function reading(name: string, call: (store: ScaleStore) => Promise<unknown>): ScaleRow {
  const prepare = async (store: ScaleStore) => () => call(store);
  return { name, grows: "not", calls: 2_000, prepare };
}

export const SCALE_ROWS: readonly ScaleRow[] = [
  reading("get one key", ({ client }) => client.get("keys/000000007")),
  reading("ten keys of a range", ({ client }) => client.range(all, { limit: 10 })),
  reading("the last ten keys", ({ client }) => {
    return client.range(all, { limit: 10, order: "descending" });
  }),
  reading("count all keys", ({ client }) => client.range(all, { countOnly: true })),
  reading("ten keys in a transaction", ({ client }) => {
    const read = { kind: "range", keys: all, limit: 10 } as const;
    return client.txn().then({ kind: "put", key: "other", value: "1" }, read).commit();
  }),
  {
    name: "a lock passed along 20 waiters",
    grows: "not",
    calls: 20,
    prepare: async ({ client }) => {
      const wait = () => withLock(client, "passed", async () => undefined);
      return () => Promise.all(Array.from({ length: 20 }, wait));
    },
  },
  {
    name: "ten keys of the past, deleted since",
    grows: "not",
    calls: 3_000,
    prepare: async (store) => {
      const { client } = store;
      await store.fill("past", partOf(store));
      const { revision } = await client.put("other", "2");
      await client.deleteRange({ prefix: "past/" });
      const read = () => client.range({ prefix: "past/" }, { limit: 10, revision });
      // Whoever reads a revision first counts what has changed since, once for all that follow.
      await read();
      return read;
    },
  },
  {
    name: "all keys, by pages of 1,000",
    grows: "with the keys",
    calls: 1,
    prepare:
      async ({ client }) =>
      async () => {
        for await (const _ of client.pages(all, { limit: 1_000 }));
      },
  },
  {
    name: "delete a twentieth of the keys, told to 20 watches",
    grows: "with the keys",
    calls: 1,
    prepare: async (store) => {
      const { client } = store;
      const count = partOf(store);
      await store.fill("watched", count);
      const watches = Array.from({ length: 20 }, () => client.watch({ prefix: "watched/" }));
      await Promise.all(watches.map((watch) => watch.ready()));
      const told = async (watch: (typeof watches)[number]) => {
        let events = 0;
        for await (const batch of watch) {
          events += batch.events.length;
          if (events >= count) return;
        }
      };
      return async () => {
        const heard = watches.map(told);
        await client.deleteRange({ prefix: "watched/" });
        await Promise.all(heard);
      };
    },
  },
];
