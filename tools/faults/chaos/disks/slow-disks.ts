import { setTimeout as pause } from "node:timers/promises";
import { WriteLoad } from "../clients/write-load.ts";
import { DiskBed, until } from "./disk-bed.ts";
import { type DiskScenario, demand } from "./scenario.ts";

const syncSeconds = 5;

/**
 * Delays each log write by seconds on the leader, or on a majority, while a lease is kept alive.
 */
async function withSlowDisks(slow: 1 | 2): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 3 });
  const { leader } = bed;
  const others = bed.cluster.nodes.filter((node) => node !== leader);
  await using client = await bed.connect();
  await using load = new WriteLoad("load", await bed.connect(), 20);
  // A write waits for at most two slow syncs, and a renewal must finish within a third of the TTL.
  const ttlMs = slow === 1 ? 10_000 : 6 * syncSeconds * 1_200;
  const slowForMs = Math.max(20_000, 1.5 * ttlMs);
  const lease = await client.grantLease(ttlMs);
  await client.put("held", "1", { lease });
  load.start(2);
  await until("writes", () => load.acknowledged > 20);
  const { elections } = bed.cluster;
  const before = load.acknowledged;
  const delay = `delay_enter=${syncSeconds * 1_000_000}`;
  const slowNodes = [leader, ...others].slice(0, slow);
  const tamperings = await Promise.all(
    slowNodes.map((node) => bed.tamper(node, "pwrite64", delay)),
  );
  await pause(slowForMs);
  const meanwhile = load.acknowledged - before;
  const moves = bed.cluster.elections - elections;
  demand(lease.isHeld, () => "the lease was lost");
  await Promise.all(tamperings.map((tampering) => tampering[Symbol.asyncDispose]()));
  const after = load.acknowledged;
  await until("writes to return to full speed", () => load.acknowledged > after + 50);
  demand(lease.isHeld && (await client.get("held")) !== undefined, () => "the lease was lost");
  await load.verify();
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  demand(meanwhile > (slow === 1 ? 100 : 0), () => `only ${meanwhile} writes were acknowledged`);
  demand(slow === 2 || moves > 0, () => "no other node took over");
  demand(moves < 3, () => `${moves} elections in ${slowForMs} ms`);
  return `${meanwhile} writes in ${Math.round(slowForMs / 1_000)} s, ${moves} elections, the lease was kept`;
}

export const slowDisks: readonly DiskScenario[] = [
  {
    group: "slow-disks",
    name: "each sync takes 5 s on the leader",
    needs: ["strace"],
    run: () => withSlowDisks(1),
  },
  {
    group: "slow-disks",
    name: "each sync takes 5 s on a majority",
    needs: ["strace"],
    run: () => withSlowDisks(2),
  },
];
