import { withLock } from "@d-engine/coordination";
import { type ScaleStore, WATCHES_MAX } from "./scale-store.js";

/** A kind of call whose cost must follow from what it answers or changes, and not from the store. */
export interface ScaleRow {
  readonly name: string;
  /** What ten times the keys may do to the cost of a call. */
  readonly grows: "not" | "with the keys";
  /** Whether its processor time is held to that, besides its steps. @defaultValue true */
  readonly isTimed?: boolean | undefined;
  /** Of a row that takes long, and is far from its limit. @defaultValue as many as of the others */
  readonly repetitionsMax?: number;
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

const embedded: readonly ScaleRow[] = [
  reading("get one key", ({ client }) => client.get("keys/000000007")),
  reading("ten keys of a range", ({ client }) => client.range(all, { limit: 10 })),
  reading("the last ten keys", ({ client }) => {
    return client.range(all, { limit: 10, order: "descending" });
  }),
  reading("count all keys", ({ client }) => client.range(all, { countOnly: true })),
  reading("put one key", ({ client }) => client.put("other", "1")),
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
    name: "delete a twentieth of the keys, told to 20 embedded watches",
    grows: "with the keys",
    // Each watch gets objects of its own. A few thousand of them die young, and tens of thousands are moved by
    // the garbage collector first: a loop that only makes them exceeds the limit for time, too.
    isTimed: false,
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

const remote: readonly ScaleRow[] = [
  {
    name: "the same, told to 20 watches over the network",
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
    name: "a put told to watches while one more is refused",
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
    name: "a learner joins by a snapshot",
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

/** These come last, as they fill the history. */
const ofLargeValues: readonly ScaleRow[] = [
  {
    name: "a put while a client leaves 20 MiB unread",
    grows: "not",
    calls: 2_000,
    prepare: async (store) => {
      await store.client.put("large", large);
      await store.remote({ kind: "stall", key: "large", times: 40 });
      // So many large answers set off a full collection, which would be charged to the puts.
      globalThis.gc?.();
      return () => store.client.put("other", "3");
    },
  },
  {
    name: "overwrite 512 KiB while the history is full",
    grows: "not",
    // V8 marks the whole heap whenever some tens of megabytes of buffers have been allocated.
    isTimed: false,
    calls: 200,
    prepare:
      async ({ client }) =>
      () =>
        client.put("large", large),
  },
];

export const SCALE_ROWS: readonly ScaleRow[] = [...embedded, ...remote, ...ofLargeValues];
