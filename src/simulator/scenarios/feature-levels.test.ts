import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { NodeId } from "../../base/ids.ts";
import { FEATURE_LEVEL } from "../../member/node/kv-node/feature-gate.ts";
import { FeatureLevels } from "../../member/node/members/feature-levels.ts";
import { InstanceRegistry } from "../../member/node/members/instance-registry.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { Script } from "../testing/script.ts";

const absent = 9 as NodeId;

async function addAbsentLearner(script: Script, leader: SimulatedNode): Promise<void> {
  const learner = { nodeId: absent, address: "absent:1", status: "readOnly" } as const;
  const added = script.change(leader, { kind: "addNode", ...learner });
  await script.until("the change", () => added.status === "ok");
}

/** Makes the first write that is not a basic one, and a plain write behind it. Ends the script. */
async function expectWrites(script: Script): Promise<void> {
  const client = script.client();
  const writes = [client.put("a", "1", { ttlMs: 500 }), client.put("b", "2")].map((write) =>
    script.track(() => write.then(() => undefined)),
  );
  await script.until("the writes", () => writes.every(({ status }) => status !== "pending"));
  expect(writes.map(({ status }) => status)).toEqual(["ok", "ok"]);
  // The final checks expect every member to catch up.
  const removed = script.change(await script.leader(), { kind: "removeNode", nodeId: absent });
  await script.until("the removal", () => removed.status === "ok");
  await script.end();
}

/** Returns a function that lists the levels that nodes have applied. */
function watchLevels(): () => number[] {
  const raise = vi.spyOn(InstanceRegistry.prototype, "raiseLevel");
  onTestFinished(() => raise.mockRestore());
  return () => raise.mock.calls.map(([level]) => level);
}

function skipFirstCommand(): void {
  const first = vi.spyOn(FeatureLevels, "firstCommand").mockReturnValue(undefined);
  onTestFinished(() => first.mockRestore());
}

describe("feature levels", () => {
  it.each([1, 3])("are recorded by a cluster of %i before anything needs them", async (voters) => {
    const levels = watchLevels();
    const script = await Script.startCalm({ voters });
    await script.leader();
    await script.until("the level", () => levels().includes(FEATURE_LEVEL));
    await script.end();
  });

  it("are recorded before a member is added", async () => {
    const levels = watchLevels();
    skipFirstCommand();
    const tick = vi.spyOn(FeatureLevels.prototype, "tick").mockReturnValue();
    onTestFinished(() => tick.mockRestore());
    const script = await Script.startCalm({ voters: 1 });
    const leader = await script.leader();
    expect(levels()).not.toContain(FEATURE_LEVEL);
    await addAbsentLearner(script, leader);
    expect(levels()).toContain(FEATURE_LEVEL);
    await expectWrites(script);
  });

  it("let a store that has recorded none use every feature while a member is absent", async () => {
    // Version 0.6.0 records a level only when a command needs it.
    skipFirstCommand();
    const record = vi.spyOn(FeatureLevels.prototype, "record").mockReturnValue(false);
    onTestFinished(() => record.mockRestore());
    const levels = watchLevels();
    const script = await Script.startCalm({ voters: 1 });
    await addAbsentLearner(script, await script.leader());
    expect(levels()).not.toContain(FEATURE_LEVEL);
    record.mockRestore();
    await expectWrites(script);
  });
});
