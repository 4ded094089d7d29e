import { expect, it } from "vitest";
import type { CoordinationClient } from "./coordination-client.ts";
import * as recipes from "./index.ts";

/** A stub is enough, because arguments are validated before the client is used. */
const client = { txn: () => undefined } as unknown as CoordinationClient;
const wrong = { signal: new AbortController() as unknown as AbortSignal };
const work = () => undefined;

/** A call to each recipe with an invalid option. */
const calls: Readonly<Record<string, () => unknown>> = {
  withLock: () => recipes.withLock(client, "n", work, wrong),
  acquireLock: () => recipes.acquireLock(client, "n", wrong),
  tryLock: () => recipes.tryLock(client, "n", wrong),
  elect: () => recipes.elect(client, "n", wrong),
  observe: () => recipes.observe(client, "n", wrong),
  runAsLeader: () => recipes.runAsLeader(client, "n", work, wrong),
  once: () => recipes.once(client, "n", work, wrong),
  onlyOne: () =>
    recipes.onlyOne(client, "n", work, { onError: wrong.signal as unknown as () => void }),
  map: () => recipes.map(client, "p/", wrong),
  register: () => recipes.register(client, "s", "i", 1, wrong),
  discover: () => recipes.discover(client, "s", wrong),
  schedule: () => recipes.schedule(client, "n", "0 3 * * *", work, wrong),
  semaphore: () => recipes.semaphore(client, "n", 2).withPermit(work, wrong),
  barrier: () => recipes.barrier(client, "n", 2).wait(wrong),
  transact: () => recipes.transact(client, work, wrong),
  records: () => recipes.records(client, "p/").update("k", work, wrong),
  channel: () => recipes.channel(client, "n").subscribe(wrong),
  counter: () => recipes.counter(client, "n").get(wrong),
  breakLock: () => recipes.breakLock(client, "n", wrong),
  listLocks: () => recipes.listLocks(client, wrong),
  listSchedules: () => recipes.listSchedules(client, wrong),
  runScheduleNow: () => recipes.runScheduleNow(client, "n", wrong),
};

const functions = Object.entries(recipes).filter(([, value]) => {
  return typeof value === "function" && !/^class\b/.test(String(value));
});

it("the table of calls under test covers every coordination primitive", () => {
  expect(functions.map(([name]) => name).filter((name) => !(name in calls))).toEqual([]);
});

it.each(Object.keys(calls))(
  "%s rejects an invalid option before contacting the cluster",
  async (name) => {
    await expect((async () => await calls[name]!())()).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringMatching(
        /: \w+ must be an? (?:AbortSignal|function), got an AbortController$/,
      ),
    });
  },
);

it("the error for a missing client argument explains how to get a client", async () => {
  const forgotten = recipes.withLock as unknown as (...given: unknown[]) => Promise<void>;
  await expect(forgotten("invoices", work)).rejects.toThrow(
    'withLock: client must be a client from engine.client() or connect(), got "invoices"',
  );
});
