import { beforeEach, describe, expect, it } from "vitest";
import { counter, elect, register, semaphore, tryLock } from "../../src/coordination/index.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

interface Closable {
  close(): Promise<void>;
}

/** Opens each recipe's closable object and puts it to use. */
const opened: readonly {
  readonly name: string;
  readonly open: (client: BedClient) => Promise<Closable> | Closable;
}[] = [
  { name: "a lock", open: async (client) => closing((await tryLock(client, "l"))!) },
  { name: "a leadership", open: async (client) => closing(await elect(client, "e")) },
  {
    name: "a permit",
    open: async (client) => closing((await semaphore(client, "s", 2).tryAcquire())!),
  },
  { name: "a registration", open: (client) => register(client, "service", "me", "here") },
  { name: "a counter", open: async (client) => added(client) },
  { name: "a session", open: (client) => client.openSession() },
  { name: "a lease", open: async (client) => closing(await client.grantLease(30_000)) },
];

const closing = (one: AsyncDisposable): Closable => ({
  close: async () => await one[Symbol.asyncDispose](),
});

async function added(client: BedClient): Promise<Closable> {
  const one = counter(client, "n");
  await one.add();
  return one;
}

let bed: StoreBed;
let client: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  client = bed.client();
});

async function resolved<T>(promise: Promise<T>): Promise<T> {
  const followed = follow(promise);
  for (let turn = 0; turn < 50 && !followed.isSettled; turn++) await bed.clock.advance(20);
  return await promise;
}

describe("close() during an outage", () => {
  it.each(opened)("closes $name within two seconds and lets its keys expire", async ({ open }) => {
    const one = await resolved(Promise.resolve(open(client)));
    await bed.clock.advance(3_000);
    client.cut();
    const closed = follow(one.close());
    await bed.clock.advance(2_000);
    expect(closed).toMatchObject({ isSettled: true, error: undefined });
    await bed.clock.advance(35_000);
    expect(bed.machine.leaseCount).toBe(0);
  });

  it.each([
    { name: "a session", put: sessionPut },
    { name: "a counter", put: counterAdd },
  ])("abandons the in-flight write of $name and reports an unknown outcome", async ({ put }) => {
    const { one, write } = await resolved(put(client));
    client.cut();
    const written = follow(write());
    await bed.clock.advance(100);
    const closed = follow(one.close());
    await bed.clock.advance(4_000);
    expect(closed).toMatchObject({ isSettled: true, error: undefined });
    expect(written.error).toMatchObject({ code: "OUTCOME_UNKNOWN", outcome: "unknown" });
  });

  it.each([
    { name: "a session", put: sessionPut },
    { name: "a counter", put: counterAdd },
  ])(
    "waits for the in-flight write of $name as long as some node still responds",
    async ({ put }) => {
      const { one, write } = await resolved(put(client));
      client.fate = (kind) => ({
        thereMs: kind === "add" || kind === "put" ? undefined : 1,
        backMs: 1,
      });
      const written = follow(write());
      const closed = follow(one.close());
      await bed.clock.advance(3_000);
      expect([closed, written].map(({ isSettled }) => isSettled)).toEqual([false, false]);
      client.fate = () => ({ thereMs: 1, backMs: 1 });
      await bed.clock.advance(5_000);
      expect([closed, written]).toMatchObject(Array(2).fill({ isSettled: true, error: undefined }));
    },
  );
});

interface Written {
  readonly one: Closable;
  readonly write: () => Promise<unknown>;
}

async function sessionPut(by: BedClient): Promise<Written> {
  const one = await by.openSession();
  return { one, write: () => one.put("k", "v") };
}

async function counterAdd(by: BedClient): Promise<Written> {
  const one = counter(by, "n");
  await one.add();
  return { one, write: () => one.add() };
}
