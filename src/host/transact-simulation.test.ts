// @group long
import { expect, it } from "vitest";
import { repeats } from "../../tools/checks/thorough.ts";
import { isEngineError } from "../base/errors.ts";
import { records, transact } from "../coordination/index.ts";
import { type SimulatedCluster, simulate } from "../testing/index.ts";

const total = 400;
const accountsMax = 6;

/**
 * Transfers money between accounts, which are opened and closed on the way. Each attempt checks the
 * sum. The limit on the number of accounts and the rule that two must remain catch write skew from
 * added and from deleted keys.
 */
async function runTeller(
  cluster: SimulatedCluster,
  teller: number,
  outcomes: Map<string, boolean>,
) {
  const client = cluster.client();
  const accounts = records<number>(client, "accounts/");
  const random = cluster.random.split(`teller ${teller}`);
  for (let at = 0; at < 12; at++) {
    const id = `${teller}-${at}`;
    const [pick, kind] = [random.next(), random.pick(["move", "open", "close"])];
    const transfer = transact(client, async (tx) => {
      const book = accounts.in(tx);
      const { entries } = await book.list();
      expect(entries.reduce((sum, { value }) => sum + value, 0)).toBe(total);
      expect(entries.length).toBeGreaterThanOrEqual(2);
      expect(entries.length).toBeLessThanOrEqual(accountsMax);
      const index = Math.floor(pick * entries.length);
      const from = entries[index]!;
      const to = kind === "open" && entries.length < accountsMax ? id : entries.at(index - 1)!.key;
      const isClosing = kind === "close" && entries.length > 2;
      const amount = isClosing ? from.value : Math.floor(from.value / 2);
      await book.put(to, ((await book.get(to)) ?? 0) + amount);
      if (isClosing) book.delete(from.key);
      else await book.put(from.key, from.value - amount);
      tx.put(`receipts/${id}`, "");
    });
    await transfer.then(
      () => outcomes.set(id, true),
      (error: unknown) => {
        if (!isEngineError(error)) throw error;
        if (error.outcome === "rejected") outcomes.set(id, false);
      },
    );
    await cluster.advance(random.uniform(0, 600));
  }
}

const seeds = Array.from({ length: repeats(40) }, (_, at) => at + 1);

it.each(seeds)("transfers stay serializable and apply once under faults, seed %i", async (seed) => {
  await simulate({ seed, faults: "all" }, async (cluster) => {
    const client = cluster.client({ timeoutMs: 120_000 });
    const session = await client.openSession({ ttlMs: 300_000 });
    const opening = ["a", "b", "c", "d"].map((name) => {
      return { kind: "put", key: `accounts/${name}`, value: String(total / 4) } as const;
    });
    await session
      .txn()
      .then(...opening)
      .commit();
    const outcomes = new Map<string, boolean>();
    await Promise.all([1, 2, 3, 4].map((teller) => runTeller(cluster, teller, outcomes)));
    cluster.heal();
    const { entries } = await records<number>(client, "accounts/").list();
    expect(entries.reduce((sum, { value }) => sum + value, 0)).toBe(total);
    for (const [id, isCommitted] of outcomes) {
      expect((await client.range(`receipts/${id}`)).entries[0]?.version, id).toBe(
        isCommitted ? 1 : undefined,
      );
    }
    expect([...outcomes.values()]).toContain(true);
  });
});
