import { withLock } from "../../src/coordination/index.ts";
import { type ScaleStore, WATCHES_MAX } from "./scale-store.ts";

/** A kind of call whose cost must depend on its result or effect, not on the store's size. */
export interface ScaleRow {
  readonly name: string;
  /** How the cost is allowed to grow with the number of keys. */
  readonly grows: "not" | "slowly" | "with the keys";
  /** Whether CPU time is checked too, not only steps. @defaultValue true */
  readonly isTimed?: boolean | undefined;
  /** Caps the repetitions of a slow row that is far from its limit. @defaultValue no cap */
  readonly repetitionsMax?: number;
  readonly calls: number;
  /** Sets up a repetition, unmeasured, and returns the call to measure. */
  prepare(store: ScaleStore): Promise<() => Promise<unknown>>;
}

const all = { prefix: "keys/" };

/** The number of keys that a row deletes or changes. */
const partOf = ({ keys }: ScaleStore): number => Math.max(10, Math.floor(keys / 20));

function reading(name: string, call: (store: ScaleStore) => Promise<unknown>): ScaleRow {
  const prepare = async (store: ScaleStore) => () => call(store);
  return { name, grows: "not", calls: 2_000, prepare };
}

const embedded: readonly ScaleRow[] = [
  reading("get one key", ({ client }) => client.get("keys/000000007")),
  reading("read ten keys of a range", ({ client }) => client.range(all, { limit: 10 })),
  reading("read the last ten keys", ({ client }) => {
    return client.range(all, { limit: 10, order: "descending" });
  }),
  reading("count all keys", ({ client }) => client.range(all, { countOnly: true })),
  reading("put one key", ({ client }) => client.put("other", "1")),
  reading("read ten keys in a transaction", ({ client }) => {
    const read = { kind: "range", keys: all, limit: 10 } as const;
    return client.txn().then({ kind: "put", key: "other", value: "1" }, read).commit();
  }),
  {
    name: "pass a lock through 20 waiters",
    grows: "not",
    calls: 20,
    prepare: async ({ client }) => {
      const wait = () => withLock(client, "passed", async () => undefined);
      return () => Promise.all(Array.from({ length: 20 }, wait));
    },
  },
  {
    name: "read ten of 100 deleted keys at a past revision",
    grows: "not",
    calls: 3_000,
    prepare: (store) => readDeleted(store, 100),
  },
  {
    name: "read ten deleted keys at a past revision",
    // The read searches once for every 1,024 later events, and the delete has one for each key.
    grows: "slowly",
    calls: 3_000,
    prepare: (store) => readDeleted(store, partOf(store)),
  },
  {
    name: "read all keys in pages of 1,000",
    grows: "with the keys",
    calls: 1,
    prepare:
      async ({ client }) =>
      async () => {
        for await (const _ of client.pages(all, { limit: 1_000 }));
      },
  },
  {
    name: "delete 5% of the keys with 20 embedded watches",
    grows: "with the keys",
    // Each watch gets its own event objects. A few thousand objects die young, but tens of
    // thousands survive and must be copied by the garbage collector, so even a loop that only
    // allocates them exceeds the time limit.
    isTimed: false,
    calls: 1,
    prepare: async (store) => {
      const { client } = store;
      const count = partOf(store);
      await store.fill("watched", count);
      const watches = Array.from({ length: 20 }, () => client.watch({ prefix: "watched/" }));
      await Promise.all(watches.map((watch) => watch.ready()));
      const receive = async (watch: (typeof watches)[number]) => {
        let events = 0;
        for await (const batch of watch) {
          events += batch.events.length;
          if (events >= count) return;
        }
      };
      return async () => {
        const heard = watches.map(receive);
        await client.deleteRange({ prefix: "watched/" });
        await Promise.all(heard);
      };
    },
  },
];

const remote: readonly ScaleRow[] = [
  {
    name: "delete 5% of the keys with 20 remote watches",
    grows: "with the keys",
    calls: 1,
    prepare: async (store) => {
      const events = partOf(store);
      await store.fill("watched", events);
      await store.remote({ kind: "watch", prefix: "watched/", watches: 20 });
      return async () => {
        await store.client.deleteRange({ prefix: "watched/" });
        await store.remote({ kind: "hear", events });
      };
    },
  },
  {
    name: "put a watched key while an extra watch is refused",
    grows: "not",
    calls: 200,
    prepare: async (store) => {
      await store.remote({ kind: "watch", prefix: "told/", watches: WATCHES_MAX, beyond: true });
      return async () => {
        await store.client.put("told/key", "1");
        await store.remote({ kind: "hear", events: 1 });
      };
    },
  },
  {
    name: "add a learner from a snapshot",
    grows: "with the keys",
    repetitionsMax: 1,
    calls: 1,
    prepare: async (store) => {
      await store.engine.admin.saveSnapshot();
      return () => store.addLearner();
    },
  },
];

const large = new Uint8Array(512 * 1024);

/** These rows run last, because they fill the history. */
const largeValueRows: readonly ScaleRow[] = [
  {
    name: "put while a client leaves 20 MiB unread",
    grows: "not",
    calls: 2_000,
    prepare: async (store) => {
      await store.client.put("large", large);
      await store.remote({ kind: "stall", key: "large", times: 40 });
      // The large responses trigger a full garbage collection. Do not charge it to the puts.
      globalThis.gc?.();
      return () => store.client.put("other", "3");
    },
  },
  {
    name: "overwrite 512 KiB while the history is full",
    grows: "not",
    // V8 marks the whole heap after every few tens of megabytes of allocated buffers.
    isTimed: false,
    calls: 200,
    prepare:
      async ({ client }) =>
      () =>
        client.put("large", large),
  },
];

export const SCALE_ROWS: readonly ScaleRow[] = [...embedded, ...remote, ...largeValueRows];

/** Deletes `count` keys, and returns a read of the first ten as they were before. */
async function readDeleted(store: ScaleStore, count: number): Promise<() => Promise<unknown>> {
  const { client } = store;
  await store.fill("past", count);
  const { revision } = await client.put("other", "2");
  await client.deleteRange({ prefix: "past/" });
  const read = () => client.range({ prefix: "past/" }, { limit: 10, revision });
  // The first read of a past revision indexes the later changes, so do not measure it.
  await read();
  return read;
}
