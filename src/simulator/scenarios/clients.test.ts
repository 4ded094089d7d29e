import { describe, expect, it } from "vitest";
import type { NodeId } from "../../base/ids.ts";
import { Script } from "../testing/script.ts";

describe("a client under faults", () => {
  it("reports an unknown outcome and does not retry a compare-and-swap whose response is lost", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    const client = script.client();
    const first = script.track(async () =>
      String(await client.compareAndSwap("x", undefined, "1")),
    );
    await script.until("the first swap", () => first.status === "ok");
    const swap = script.track(async () => String(await client.compareAndSwap("x", "1", "2")));
    // Cut the link back to the client once the request is in flight.
    await script.advance(3);
    script.cluster.network.cut(leader.id, 0);
    const applied = () => leader.kv?.store.revision === 2;
    await script.until("the swap to be applied", applied);
    // The response is stuck on the cut link until the client times out.
    await script.until("a response", () => swap.status !== "pending", 60_000);
    expect(swap.status).toBe("OUTCOME_UNKNOWN unknown");
    script.cluster.network.heal();
    const again = script.track(async () => String(await client.compareAndSwap("x", "1", "3")));
    await script.until("the next swap", () => again.status !== "pending");
    expect(again).toEqual({ status: "ok", value: "false" });
    await script.end();
  });

  it("keeps pipelined writes in order while a proxy forces the client to replace its stream", async () => {
    const script = await Script.startCalm();
    await script.leader();
    const client = script.client(undefined, { isProxied: true });
    const first = script.track(async () =>
      String(await client.compareAndSwap("x", undefined, "0")),
    );
    await script.until("the first write", () => first.status === "ok");
    const swaps = Array.from({ length: 300 }, (_, at) =>
      script.track(async () => String(await client.compareAndSwap("x", `${at}`, `${at + 1}`))),
    );
    await script.until("all results", () => swaps.every(({ status }) => status !== "pending"));
    expect(swaps.filter(({ value }) => value !== "true")).toEqual([]);
    await script.end();
  });

  it("keeps a membership watch current across crashes, partitions and stale nodes", async () => {
    const script = await Script.startCalm({ spares: 1 });
    const seen: number[] = [];
    const reading = (async () => {
      for await (const { committedIndex, learners } of script.client().watchMembership()) {
        seen.push(committedIndex);
        if (learners.length === 0 && seen.length > 2) return;
      }
    })();
    await script.until("the initial membership", () => seen.length === 1);
    const stale = await script.leader();
    const rest = script.others(stale, script.node(4));
    script.separate([stale], rest);
    script.cluster.network.cut(stale.id, 0);
    const learner = { nodeId: 4 as NodeId, address: script.node(4).address } as const;
    for (const change of [
      { kind: "addNode", status: "readOnly", ...learner },
      { kind: "removeNode", nodeId: learner.nodeId },
    ] as const) {
      const changed = script.change(await script.leader(rest), change);
      await script.until("the change", () => changed.status === "ok");
      for (const node of rest) {
        node.crash("process");
        node.start();
        await script.until("recovery", () => node.kv !== undefined);
      }
      await script.leader(rest);
      await script.until(
        "the membership update",
        () => seen.length > (change.kind === "addNode" ? 1 : 2),
        60_000,
      );
    }
    await reading;
    expect(seen).toEqual([...seen].sort((a, b) => a - b));
    await script.end();
  });
});
