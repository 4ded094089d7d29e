// @group interop
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { isEngineError } from "../../../src/base/errors.ts";
import { resolveConnectOptions } from "../../../src/client/connections/connect-options.ts";
import { grpcPorts, nodeChannel } from "../../../src/client/connections/default-ports.ts";
import { withinCluster } from "../../../src/client/connections/known-cluster.ts";
import { NodeConnections } from "../../../src/client/connections/node-connections.ts";
import { withRelays } from "../../../src/client/connections/relaying-channel.ts";
import {
  type ConnectOptions,
  connectLazily,
  type RemoteClient,
} from "../../../src/client/index.ts";
import { connectOver } from "../../../src/client/remote/connect.ts";
import { freePort } from "../../harness/index.ts";
import { reportSkipped } from "./foreign-client.ts";
import { PROXY_PATH, type ProxyProgram, ReverseProxy } from "./reverse-proxy.ts";
import { ThreeNodes } from "./three-nodes.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const patient = {
  timeoutMs: 30_000,
  readyTimeoutMs: 30_000,
  connectTimeoutMs: 5_000,
  silenceTimeoutMs: 15_000,
};

for (const program of ["nginx", "haproxy"] satisfies ProxyProgram[]) {
  const isThere = spawnSync(program, ["-v"], { env: { PATH: PROXY_PATH } }).status === 0;
  if (!isThere) reportSkipped(program, `no ${program} (Debian: ${program})`);

  describe.skipIf(!isThere)(`a three-node cluster behind ${program} with default settings`, () => {
    let folder: string;
    let nodes: ThreeNodes;
    let proxy: ReverseProxy;

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), "d-engine-proxy-"));
      nodes = await ThreeNodes.start(root, folder);
      proxy = await ReverseProxy.start(program, join(folder, "proxy"), nodes.addresses);
    });

    afterAll(async () => {
      await proxy?.[Symbol.asyncDispose]();
      await nodes?.stop();
      rmSync(folder, { recursive: true, force: true });
    });

    it("applies 5 MB of pipelined writes once and in order", async () => {
      await using client = await connectThrough(proxy);
      const first = await client.put("ordered", "");
      const puts = Array.from({ length: 200 }, (_, at) =>
        client.put("ordered", "x".repeat(at % 50 === 7 ? 700_000 : 10_000)),
      );
      const revisions = (await Promise.all(puts)).map(({ revision }) => revision);
      expect(revisions).toEqual(puts.map((_, at) => first.revision + at + 1));
    });

    it("serves watches whose create requests total more than 1 MiB", async () => {
      await using client = await connectThrough(proxy);
      const keys = Array.from({ length: 500 }, (_, at) => String(at).padEnd(3_000, "k"));
      const watches = keys.map((key) => client.watch(key));
      await Promise.all(watches.map((watch) => watch.ready()));
      await Promise.all(keys.map((key) => client.put(key, "v")));
      const batches = await Promise.all(watches.map((watch) => watch.next()));
      expect(batches.filter(({ value }) => value?.events.length === 1)).toHaveLength(keys.length);
      expect(proxy.log).not.toContain("too large");
    });

    if (program === "nginx")
      it("rejects a write over 1 MiB without failing the writes before and after it", async () => {
        await using client = await connectThrough(proxy);
        const before = client.put("before", "v");
        const large = client.put("large", new Uint8Array(2 ** 20));
        const after = client.put("after", "v");
        await expect(large).rejects.toMatchObject({
          code: "INVALID_REQUEST",
          outcome: "rejected",
          message: expect.stringContaining("client_max_body_size"),
        });
        expect((await after).revision).toBe((await before).revision + 1);
      });

    if (program === "nginx")
      it("loses no calls when nginx sends GOAWAY after 1000 requests", async () => {
        await using client = await connectThrough(proxy, { session: false });
        const first = await client.put("unary", "");
        const callers = Array.from({ length: 50 }, async () => {
          for (let at = 0; at < 22; at += 1) await client.put("unary", "v");
        });
        await Promise.all(callers);
        expect((await client.put("unary", "")).revision).toBe(first.revision + 1_101);
      });

    it("keeps writes, a watch and a lease working when the leader is killed", async () => {
      await using client = await connectThrough(proxy);
      const lease = await client.grantLease(30_000);
      await client.put("leased", "v", { lease });
      const watch = client.watch({ prefix: "failover/" });
      await watch.ready();
      const acknowledged: string[] = [];
      const write = async (key: string): Promise<void> => {
        try {
          await client.put(key, "x".repeat(20_000));
          acknowledged.push(key);
        } catch (error) {
          if (!isEngineError(error, "OUTCOME_UNKNOWN")) throw error;
        }
      };
      let attempts = 0;
      const writeUntil = async (count: number): Promise<void> => {
        for (; attempts < count; attempts += 1) await write(`failover/${attempts}`);
      };
      await writeUntil(60);
      let isKilled = false;
      const killed = nodes.killLeader().finally(() => {
        isKilled = true;
      });
      while (!isKilled) await writeUntil(attempts + 1);
      await killed;
      await writeUntil(attempts + 100);
      // Only the write that was in flight may be in doubt.
      expect(acknowledged.length).toBeGreaterThanOrEqual(attempts - 1);
      const seen: string[] = [];
      for await (const { events } of watch) {
        for (const event of events) {
          if (event.kind === "put") seen.push(Buffer.from(event.record.key).toString());
        }
        if (seen.at(-1) === acknowledged.at(-1)) break;
      }
      expect(seen.filter((key) => acknowledged.includes(key))).toEqual(acknowledged);
      expect(await client.getString("leased")).toBe("v");
    });

    it("reports the cause when the proxy cannot reach any node", async () => {
      const closedPort = `127.0.0.1:${await freePort()}`;
      await using alone = await ReverseProxy.start(program, join(folder, "alone"), [closedPort]);
      await using client = connectLazily([alone.address], { ...patient, timeoutMs: 500 });
      const put = () => client.put("k", "v").catch((error: unknown) => error);
      await expect.poll(put).toMatchObject({
        outcome: "rejected",
        message: expect.stringMatching(/HTTP status code 50[23]: a proxy/),
      });
    });
  });
}

/** Connects like a client outside the cluster's network, which can reach only the proxy. */
async function connectThrough(
  { address: endpoint }: ReverseProxy,
  options: ConnectOptions = {},
): Promise<RemoteClient> {
  const closedPort = `127.0.0.1:${await freePort()}`;
  const resolved = resolveConnectOptions([endpoint], { ...patient, ...options });
  const ports = withinCluster(
    withRelays({
      ...grpcPorts(resolved),
      openChannel: (address) => nodeChannel(address === endpoint ? address : closedPort, resolved),
    }),
  );
  const transport = new NodeConnections(resolved, ports);
  return await connectOver({ transport, ...ports }, [endpoint], { ...patient, ...options });
}
