import { describe, expect, it, vi } from "vitest";
import { connectLazilyOver } from "../../src/client/remote/connect.ts";
import { resolved } from "../../src/member/node/driver/testing/outcome.ts";
import { startCluster } from "../../src/member/node/driver/testing/start-kv-node.ts";
import { NodeTransport } from "./node-transport.ts";

const addresses = ["a:1", "b:2", "c:3"];

/** Starts a client that has a standby, like that of a local engine. */
async function arrange() {
  const { clock, nodes } = await startCluster();
  const byAddress = new Map(nodes.map((node, at) => [addresses[at]!, node]));
  const network = new NodeTransport(clock, byAddress);
  const ports = { transport: network, clock, random: { next: () => 0 } };
  const client = connectLazilyOver(ports, addresses, {});
  const renewal = { leftMs: 0, renewed: vi.fn(), outlastBlocks: vi.fn(), end: vi.fn() };
  client.standby = { isAvailable: true, pausedMs: 0, watch: () => renewal };
  /** Blocks the process for a minute while the first attempt of `call` is in flight. */
  const acrossBlock = async <T>(call: () => Promise<T>, { staysDown = false } = {}) => {
    network.fateOf = () => "never arrives";
    const result = call();
    await clock.advance(10);
    clock.stall(60_000);
    if (!staysDown) network.fateOf = () => "served";
    return await resolved(clock, result);
  };
  return { client, clock, acrossBlock };
}

describe("a session whose process is blocked while it opens", () => {
  it("opens, because the default timeout does not count the block", async () => {
    const { client, clock, acrossBlock } = await arrange();
    const session = await acrossBlock(() => client.openSession());
    expect(await resolved(clock, session.compareAndSwap("k", undefined, "1"))).toBe(true);
  });

  it("fails if the block outlasts an explicit timeout", async () => {
    const { client, acrossBlock } = await arrange();
    const opening = acrossBlock(() => client.openSession({ timeoutMs: 30_000 }));
    await expect(opening).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
  });

  it("fails after the rest of its timeout if the store does not respond", async () => {
    const { client, clock, acrossBlock } = await arrange();
    const startMs = clock.nowMs();
    const opening = acrossBlock(() => client.openSession(), { staysDown: true });
    await expect(opening).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
    expect(clock.nowMs() - startMs).toBeGreaterThan(85_000);
    expect(clock.nowMs() - startMs).toBeLessThan(91_000);
  });
});
