// @group long
import { describe, expect, it } from "vitest";
import type { Cluster } from "./cluster/cluster.ts";
import { Run } from "./run.ts";
import { runPlan } from "./run-plan.ts";
import { drawDirectoryPlan } from "./swarm/directory-plan.ts";
import { MessageGate } from "./testing/message-gate.ts";
import { quietPlan } from "./testing/script.ts";

/** Reports `rules` in a healthy cluster that has used an unsafe copy, and returns the rule that fails. */
async function verdict(rules: readonly string[], plant?: (cluster: Cluster) => void) {
  const run = new Run({ ...quietPlan, workload: { ...quietPlan.workload, thinkMs: 500 } });
  const { cluster } = run;
  run.begin();
  await cluster.world.run(3_000);
  cluster.mayLoseWrites = true;
  plant?.(cluster);
  for (const rule of rules) cluster.witness.report(rule, "planted");
  await run.finish();
  return cluster.witness.violation?.rule;
}

describe("after an unsafe copy, a run", () => {
  it("excuses a lost write, and what follows from it", async () => {
    expect(await verdict(["false alarm", "I4", "T3"])).toBeUndefined();
  });

  it("excuses nothing if the copy was safe", async () => {
    const markSafe = (cluster: Cluster) => {
      cluster.mayLoseWrites = false;
    };
    expect(await verdict(["I4"], markSafe)).toBe("I4");
  });

  it.each(["L1", "L6", "I6", "I11", "assertion", "long turn"])(
    "fails for %s, even beside a lost write",
    async (rule) => {
      expect(await verdict([rule])).toBe(rule);
      expect(await verdict(["I4", rule])).toBe(rule);
    },
  );

  it.each(["I12", "T3", "false alarm"])("fails for %s if no write was lost", async (rule) => {
    expect(await verdict([rule])).toBe(rule);
  });

  it("fails if a quorum elects no leader after the loss", async () => {
    const mute = ({ network }: Cluster) => new MessageGate(network).drop(() => true);
    expect(await verdict(["I4"], mute)).toBe("L1");
  });

  it("fails if a member does not catch up after the loss", async () => {
    const starve = ({ network, nodes, leader }: Cluster) => {
      const { id } = nodes.find((node) => node !== leader)!;
      new MessageGate(network).drop(({ to }) => to === id);
    };
    expect(await verdict(["I4"], starve)).toBe("L3");
  });

  it("fails if timers leak after the loss", async () => {
    const leak = ({ world }: Cluster) => {
      for (let timer = 0; timer < 100; timer++) world.schedule(3_600_000, () => undefined);
    };
    expect(await verdict(["I4"], leak)).toBe("L6");
  });

  it("lets an outvoted member stop", async () => {
    const { violation, coverage } = await runPlan(drawDirectoryPlan(4));
    expect(violation).toBeUndefined();
    expect(coverage.get("loss after an undetectable rollback")).toBe(1);
  });
});
