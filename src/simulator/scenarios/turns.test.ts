// @group long
import { describe, expect, it } from "vitest";
import type { RemoteClient } from "../../client/index.ts";
import { Script } from "../testing/script.ts";

const keys = 20_000;
const all = { prefix: "keys/" };

/** Fills the store using transactions of 100 puts. */
async function fill(script: Script, client: RemoteClient): Promise<void> {
  const filled = script.track(async () => {
    for (let from = 0; from < keys; from += 100) {
      const puts = Array.from({ length: 100 }, (_, at) => {
        return { kind: "put", key: `keys/${from + at}`, value: `${from}` } as const;
      });
      await client
        .txn()
        .then(...puts)
        .commit();
    }
    return undefined;
  });
  await script.until("the keys", () => filled.status !== "pending", 60_000);
  expect(filled.status).toBe("ok");
}

/** Runs the calls to completion, and asserts that the leader did not change. */
async function undisturbed(script: Script, calls: readonly (() => Promise<unknown>)[]) {
  const leader = await script.leader();
  const { term } = script.status(leader);
  const told = calls.map((call) => script.track(async () => void (await call())));
  await script.until(
    "the responses",
    () => told.every(({ status }) => status !== "pending"),
    60_000,
  );
  expect(new Set(told.map(({ status }) => status))).toEqual(new Set(["ok"]));
  expect(script.status(await script.leader())).toMatchObject({ id: leader.id, term });
}

const times = <T>(count: number, call: T): T[] => Array.from({ length: count }, () => call);

describe("event-loop iterations", () => {
  // Each step costs five times as much as usual, so 20,000 keys act like 100,000. Any code that
  // scans them all in one iteration exceeds the limit.
  it("stay short for every kind of request to a large store", async () => {
    const script = await Script.startCalm({ stepMs: 0.005 });
    const client = script.client();
    await fill(script, client);

    await undisturbed(
      script,
      times(200, () => client.range(all, { limit: 10 })),
    );

    const walk = async () => {
      let seen = 0;
      for await (const { entries } of client.pages(all, { limit: 500 })) seen += entries.length;
      expect(seen).toBe(keys);
    };
    const scan = async () => expect((await client.scanPrefix("keys/")).entries.length).toBe(keys);
    const count = async () =>
      expect((await client.range(all, { countOnly: true })).count).toBe(keys);
    await undisturbed(script, [walk, scan, ...times(50, count)]);

    const watches = Array.from({ length: 20 }, () => client.watch(all));
    watches.push((await script.leader()).program!.local.watch(all));
    const ready = script.track(async () => void (await Promise.all(watches.map((w) => w.ready()))));
    await script.until("the watches", () => ready.status === "ok");
    const { revision } = await present(script, client);
    const hear = watches.map((watch) => async () => {
      let told = 0;
      for await (const { events } of watch) {
        told += events.length;
        if (told === keys) return;
      }
    });
    await undisturbed(script, [...hear, () => client.deleteRange(all)]);

    const past = async () => {
      const { entries, count: there } = await client.range(all, { limit: 10, revision });
      expect([entries.length, there]).toEqual([10, keys]);
    };
    await undisturbed(script, times(20, past));
    await script.end();
  });
});

async function present(
  script: Script,
  client: RemoteClient,
): Promise<{ readonly revision: number }> {
  let revision = 0;
  await undisturbed(script, [
    async () => {
      revision = (await client.range("none")).revision;
    },
  ]);
  return { revision };
}
