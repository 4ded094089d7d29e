// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import { VERSION } from "../../src/member/server/version.ts";
import { capture } from "./captured-io.ts";
import { threeEngines } from "./three-engines.ts";

interface Frame {
  readonly time: string;
  readonly nodes: readonly { readonly id: number; readonly ok: boolean; readonly role?: string }[];
}

it("`status --watch` survives the leader's death and shows no stale data for the dead node", async () => {
  const folder = mkdtempSync(join(tmpdir(), "watch-status-"));
  const cluster = await threeEngines([1, 2, 3].map((id) => join(folder, String(id))));
  const stop = new AbortController();
  try {
    const leader = await cluster.leader();
    await leader.auth.addUser("root", { password: "correct horse battery" });
    await leader.auth.grantRole("root", "root");
    await leader.auth.enable();
    const { nodeId } = leader.identity;
    const address = cluster.addresses[nodeId - 1] as string;

    let frame: Frame = { time: "", nodes: [] };
    let drawn = (): void => undefined;
    const out = (line: string | Uint8Array): void => {
      frame = JSON.parse(String(line)) as Frame;
      drawn();
    };
    const shows = async (wanted: () => boolean): Promise<Frame> => {
      while (!wanted()) {
        await new Promise<void>((resolve) => {
          drawn = resolve;
        });
      }
      return frame;
    };
    // Use no credentials, and list only the node that is about to stop.
    const args = ["status", "--watch", "--json", "--interval", "100ms", "--endpoints", address];
    const watching = runCli(args, { ...capture().io, out, ended: stop.signal });
    const whole = await shows(() => frame.nodes.filter(({ ok }) => ok).length === 3);
    expect(whole.nodes.map(({ id }) => id)).toEqual([1, 2, 3]);
    expect(whole.nodes[nodeId - 1]).toMatchObject({
      ...{ address, status: "active", role: "leader", leaderId: nodeId, leaderReady: true },
      ...{
        commitIndex: expect.any(Number),
        keys: 0,
        version: VERSION,
        uptimeMs: expect.any(Number),
      },
    });

    await leader.close();
    const isGone = (): boolean => frame.nodes[nodeId - 1]?.ok === false;
    const after = await shows(() => isGone() && frame.nodes.some(({ role }) => role === "leader"));
    expect(after.nodes[nodeId - 1]).toEqual({
      ...{ id: nodeId, address, status: "active", ok: false },
      ...{ silentMs: expect.any(Number), reason: expect.stringContaining(address) },
    });
    stop.abort();
    expect(await watching).toBe(0);
  } finally {
    stop.abort();
    await cluster[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  }
});
