import { beforeEach, describe, expect, it, vi } from "vitest";
import { acquireLock, semaphore, withLock } from "../../src/coordination/index.ts";
import type { KvQuery } from "../../src/wire/codec/kv-command.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

const waiters = 40;

let bed: StoreBed;
let clients: [BedClient, BedClient, ...BedClient[]];
/** Total number of keys returned by queries. */
let keysRead: number;

beforeEach(() => {
  bed = new StoreBed();
  clients = [bed.client(), bed.client(), bed.client(), bed.client()];
  keysRead = 0;
  const query = bed.query.bind(bed);
  bed.query = (asked: KvQuery, consistency) => {
    const result = query(asked, consistency);
    if (result.kind === "range") keysRead += result.entries.length;
    return result;
  };
});

/** Lets every waiter acquire and release in turn, and returns the tokens in acquisition order. */
async function takeTurns(limit: number): Promise<readonly number[]> {
  const tokens: number[] = [];
  const ends = Array.from({ length: waiters }, (_, at) => {
    const client = clients[at % clients.length] as BedClient;
    const work = async ({ token }: { readonly token: number }) => {
      tokens.push(token);
      await new Promise<void>((resolve) => void client.clock.setTimer(20, resolve));
    };
    const held =
      limit === 1 ? withLock(client, "x", work) : semaphore(client, "x", limit).withPermit(work);
    return follow(held);
  });
  await bed.clock.advanceUntil(() => ends.every(({ isSettled }) => isSettled));
  expect(ends.filter(({ error }) => error !== undefined)).toEqual([]);
  return tokens;
}

describe("a free lock", () => {
  it("takes two small writes and no AbortController", async () => {
    const [client] = clients;
    const lockOnce = async () => {
      const done = follow(withLock(client, "x", () => "done"));
      await bed.clock.advance(10);
      expect(done.value).toBe("done");
    };
    await lockOnce();
    const apply = vi.spyOn(bed, "apply");
    const signal = vi.spyOn(AbortController.prototype, "signal", "get");
    const controllers = new Set();
    await lockOnce();
    for (const controller of signal.mock.contexts) controllers.add(controller);
    signal.mockRestore();
    const sizes = apply.mock.calls.map(([command]) => command.length);
    expect(sizes).toHaveLength(2);
    expect(sizes[0]! + sizes[1]!).toBeLessThan(400);
    // Only that of the shared lease, which exists already.
    expect(controllers.size).toBe(1);
  });
});

describe("waiters that share a client", () => {
  const sleepOn = (client: BedClient, ms: number) =>
    new Promise<void>((resolve) => void client.clock.setTimer(ms, resolve));

  async function firstKey(): Promise<Uint8Array> {
    const options = { orderBy: "createRevision", limit: 1 } as const;
    const read = follow(clients[1].range({ prefix: "_coordination/" }, options));
    await bed.clock.advance(3);
    return read.value!.entries[0]!.key;
  }

  it("hand the lock over in the release, without a watch or a second read", async () => {
    const [client] = clients;
    const tokens: number[] = [];
    let watches = 0;
    const work = async ({ token }: { readonly token: number }) => {
      tokens.push(token);
      await sleepOn(client, 5);
      watches += client.watches;
    };
    const ends = Array.from({ length: waiters }, () => follow(withLock(client, "x", work)));
    await bed.clock.advanceUntil(() => ends.every(({ isSettled }) => isSettled));
    expect(tokens).toEqual(Array.from({ length: waiters }, (_, at) => at + 1));
    expect(watches).toBe(0);
    const count = (kind: string) => client.calls.filter((one) => one === kind).length;
    expect([count("range"), count("txn") + count("delete")]).toEqual([waiters - 1, 2 * waiters]);
  });

  it("let the next holder run before the former one continues", async () => {
    const [client] = clients;
    const steps: string[] = [];
    const work = async () => {
      await new Promise<void>((resolve) => client.clock.defer(resolve));
      steps.push("release");
    };
    follow(withLock(client, "x", () => sleepOn(client, 5)).then(() => steps.push("return")));
    follow(withLock(client, "x", work));
    await bed.clock.advance(50);
    expect(steps).toEqual(["release", "return"]);
  });

  it("do not hand the lock to a waiter whose key was deleted", async () => {
    const [client, other] = clients;
    const holder = follow(acquireLock(client, "x"));
    await bed.clock.advance(5);
    const waiter = follow(acquireLock(client, "x"));
    await bed.clock.advance(4);
    const stranger = follow(acquireLock(other, "x"));
    const [, second] = bed.machine.scanPrefix(Buffer.from("_coordination/")).entries;
    follow(other.delete(second!.key));
    await bed.clock.advance(6);
    follow(holder.value!.release());
    await bed.clock.advance(1_000);
    expect([stranger.value?.isHeld, waiter.isSettled]).toEqual([true, false]);
  });

  it("do not take the lock from a waiter that gives up", async () => {
    const [client, other] = clients;
    follow(acquireLock(other, "x"));
    await bed.clock.advance(10);
    const impatient = follow(acquireLock(client, "x", { timeoutMs: 100 }));
    const waiter = follow(acquireLock(client, "x"));
    await bed.clock.advance(1_000);
    expect([impatient.error, waiter.isSettled]).toMatchObject([{ code: "WAIT_TIMEOUT" }, false]);
  });

  it("notice that an operator has deleted the holder's key", async () => {
    const [client, operator] = clients;
    follow(acquireLock(client, "x"));
    const waiter = follow(acquireLock(client, "x"));
    await bed.clock.advance(10);
    follow(operator.delete(await firstKey()));
    await bed.clock.advance(100);
    expect(waiter.value?.isHeld).toBe(true);
  });
});

describe("a queue with many waiters", () => {
  it("needs at most two reads per lock waiter, each returning two keys", async () => {
    const tokens = await takeTurns(1);
    expect(tokens).toEqual([...tokens].sort((one, other) => one - other));
    expect(new Set(tokens).size).toBe(waiters);
    expect(keysRead).toBeLessThanOrEqual(4 * waiters);
  });

  it("needs no reads for semaphore waiters", async () => {
    const tokens = await takeTurns(3);
    expect(new Set(tokens).size).toBe(waiters);
    expect(keysRead).toBe(0);
  });
});
