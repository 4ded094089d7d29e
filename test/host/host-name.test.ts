// @group processes
import { afterEach, expect, it, vi } from "vitest";
import { silentLogger } from "../../src/base/ports/logger.ts";
import { thisHost } from "../../src/member/server/bootstrap/own-member.ts";
import { freePort } from "../../tools/harness/index.ts";
import { reportsSlowLoop } from "./busy-machine.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

afterEach(() => vi.restoreAllMocks());

it("a node restarts with the same configuration after its machine is renamed", async () => {
  const dataDir = temporaryDirectory();
  const port = await freePort();
  const initialCluster = `localhost:{${port}..${port}}`;
  const name = vi.spyOn(thisHost, "name").mockReturnValue("localhost");
  const first = await engineIn(dataDir, { initialCluster });
  await first.waitReady({ timeoutMs: 10_000 });
  await first.client().put("k", "v");
  expect([first.identity.nodeId, first.address]).toEqual([port, `localhost:${port}`]);
  await first.close();

  name.mockReturnValue("renamed");
  const again = await engineIn(dataDir, { initialCluster });
  await again.waitReady({ timeoutMs: 10_000 });
  expect(await again.client().getString("k")).toBe("v");
  await again.close();
  const elsewhere = engineIn(temporaryDirectory(), { initialCluster });
  await expect(elsewhere).rejects.toThrow('this machine, "renamed"');
});

it("a node outside the pattern's range can join with the same initialCluster setting", async () => {
  let port = await freePort();
  for (let next = await freePort(); next !== port + 1; next = await freePort()) port = next;
  const initialCluster = `127.0.0.1:{${port}..${port}}`;
  const first = await engineIn(temporaryDirectory(), { nodeId: port, initialCluster });
  await first.waitReady({ timeoutMs: 10_000 });
  await first.client().put("k", "v");
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (line: string) => warnings.push(line) };
  const further = { nodeId: port + 1, initialCluster, logger, joinAs: "readOnly" } as const;
  const dataDir = temporaryDirectory();
  for (let start = 1; start <= 2; start += 1) {
    const second = await engineIn(dataDir, further);
    await second.waitReady({ timeoutMs: 10_000 });
    expect(second.identity.clusterId).toBe(first.identity.clusterId);
    expect(second.address).toBe(`127.0.0.1:${port + 1}`);
    expect(await second.client().getString("k")).toBe("v");
    await second.close();
  }
  expect(warnings.filter((line) => !reportsSlowLoop(line))).toEqual([]);
});
