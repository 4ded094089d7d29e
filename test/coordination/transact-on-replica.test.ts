import * as fc from "fast-check";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { RecipeScope } from "../../src/client/api/recipe-scope.ts";
import { asText } from "../../src/client/index.ts";
import { records, transact } from "../../src/coordination/index.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let member: BedClient;
let other: BedClient;
let confirmedReads: () => number;
beforeEach(() => fresh());

function fresh(): void {
  bed = new StoreBed();
  [member, other] = [bed.client(), bed.client()];
  new RecipeScope(() => member, { clusterState: () => "led" }).bind(member);
  const { mock } = vi.spyOn(member, "range");
  confirmedReads = () =>
    mock.calls.filter(([, options]) => options?.consistency === "linearizable").length;
}

async function run<T>(promise: Promise<T>): Promise<T> {
  const followed = follow(promise);
  await bed.clock.advanceUntil(() => followed.isSettled);
  return await promise;
}

async function putAll(...pairs: string[]): Promise<void> {
  for (const pair of pairs) await run(other.put(...(pair.split("=") as [string, string])));
}

describe("a transaction on a member of a cluster", () => {
  it("asks the leader only to commit", async () => {
    await putAll("a=1", "b=2");
    await run(
      transact(member, async (tx) => {
        tx.put("sum", `${await tx.getString("a")}${await tx.getString("b")}`);
      }),
    );
    expect([confirmedReads(), await run(other.getString("sum"))]).toEqual([0, "12"]);
  });

  it("confirms its reads once if it writes nothing, whatever else has changed", async () => {
    await putAll("p/a=1", "b=2", "unrelated=1", "unrelated=2");
    bed.staleBy = 2;
    const work = vi.fn(async (tx) => [
      (await tx.scanPrefix("p/")).entries.length,
      await tx.getString("b"),
      await tx.get("missing"),
    ]);
    expect(await run(transact(member, work))).toEqual([1, "2", undefined]);
    expect([confirmedReads(), work.mock.calls.length]).toEqual([1, 1]);
  });

  it("runs again after a stale read, even with the shortest timeout", async () => {
    await putAll("stock/a=1", "stock/a=5");
    bed.staleBy = 1;
    const updating = records<number>(member, "stock/").update("a", (n) => n! + 1, { timeoutMs: 1 });
    expect(await run(updating)).toBe(6);
  });

  it("does not begin before its own last commit", async () => {
    await putAll("stock/a=1");
    const change = vi.fn((count) => count + 1);
    await run(records(member, "stock/").update("a", change));
    bed.staleBy = 1;
    await run(records(member, "stock/").update("a", change));
    expect(change.mock.calls).toEqual([[1], [2]]);
  });

  it("reads through the leader if its own copy is not served", async () => {
    await putAll("a=1");
    const { query } = bed;
    bed.query = (asked, consistency) => {
      if (consistency === "eventual") throw new EngineError("INVALID_REQUEST", "not allowed");
      return query.call(bed, asked, consistency);
    };
    expect(await run(transact(member, (tx) => tx.getString("a")))).toBe("1");
  });

  it("returns, throws and writes only what the current state gives, however far it lags", async () => {
    const key = fc.constantFrom("p/a", "p/b", "p/c", "q");
    const property = fc.property(
      fc.array(fc.tuple(key, fc.boolean()), { maxLength: 8 }),
      fc.nat(8),
      fc.array(fc.oneof(key, fc.constantFrom("p/", 1, 2)), { minLength: 1, maxLength: 3 }),
      fc.constantFrom("return", "throw", "write"),
      async (writes, staleBy, reads, ending) => {
        fresh();
        await putAll("first=1");
        for (const [at, [name, isPut]] of writes.entries())
          await run<unknown>(isPut ? other.put(name, `${at}`) : other.delete(name));
        const look = async (source) => {
          const seen: unknown[] = [];
          for (const read of reads) {
            if (read !== "p/" && typeof read === "string") seen.push(await source.getString(read));
            else {
              const page = await source.range(
                { prefix: "p/" },
                read === "p/" ? {} : { limit: read },
              );
              seen.push(asText(page).entries.map(({ key, value }) => [key, value]));
            }
          }
          return JSON.stringify(seen);
        };
        const expected = await run(transact(other, look));
        bed.staleBy = staleBy;
        const result = transact(member, async (tx) => {
          const seen = await look(tx);
          if (ending === "throw") throw new Error(seen);
          if (ending === "write") tx.put("seen", seen);
          return seen;
        });
        expect(await run(result.catch((error) => error.message))).toBe(expected);
      },
    );
    await fc.assert(property, { numRuns: repeats(1_000) });
  });
});
