import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../base/ids.ts";
import { put } from "./testing/commands.ts";
import { follow, outcomeOf } from "./testing/outcome.ts";
import { startLeader } from "./testing/start-kv-node.ts";

describe("a driver without peers", () => {
  it("needs no tick for a write that ends in time", async () => {
    const { clock, node } = await startLeader();
    await clock.advance(1_000);
    let ticks = 0;
    node.driver.ticks.subscribe(() => ticks++);
    for (let at = 0; at < 20; at++) {
      follow(node.write(put("k", "v")));
      await clock.advance(50);
    }
    expect(ticks).toBe(4);
  });

  it.each([30, 499, 500, 2_000])("ends a write after its timeout of %i ms", async (timeoutMs) => {
    const { clock, node, storage } = await startLeader();
    await clock.advance(1_000);
    storage.automatic = false;
    const write = follow(node.write(put("k", "v"), { timeoutMs }));
    await clock.advance(timeoutMs - 1);
    expect(outcomeOf(write())).toBe("pending");
    await clock.advance(12);
    expect(outcomeOf(write())).toBe("OUTCOME_UNKNOWN unknown");
  });

  it("lets the log delay its seal until the entry that adds a peer", async () => {
    const { clock, node, storage } = await startLeader();
    follow(node.write(put("k", "v")));
    await clock.advance(1);
    const peer = { nodeId: 2 as NodeId, address: "n:2", status: "promotable" } as const;
    follow(node.driver.changeMembership({ kind: "addNode", ...peer }));
    follow(node.write(put("k", "v")));
    await clock.advance(1);
    expect(storage.writes.slice(-3).map(({ isAlone }) => isAlone)).toEqual([true, false, false]);
  });
});
