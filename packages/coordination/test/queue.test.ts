import type { KvQuery } from "@d-engine/codec";
import { beforeEach, describe, expect, it } from "vitest";
import { semaphore, withLock } from "../src/index.js";
import { type BedClient, follow, StoreBed } from "./bed/index.js";

const waiters = 40;

let bed: StoreBed;
let clients: BedClient[];
/** Total number of keys returned by queries. */
let keysRead: number;

beforeEach(() => {
  bed = new StoreBed();
  clients = Array.from({ length: 4 }, () => bed.client());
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

  it("is read in full when the nodes run an older version", async () => {
    bed.isOld = true;
    const tokens = await takeTurns(1);
    expect(tokens).toEqual([...tokens].sort((one, other) => one - other));
    expect(keysRead).toBeGreaterThan((waiters * waiters) / 2);
  });
});
