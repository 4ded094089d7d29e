// @group processes
import { expect, it, onTestFinished, vi } from "vitest";
import { BackendClient } from "../../src/client/api/kv/backend-client.ts";
import { connect, connectLazily, type RemoteClient } from "../../src/client/index.ts";
import type { RemoteBackend } from "../../src/client/remote/remote-backend.ts";
import { freePort } from "../../tools/harness/index.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

function spyOnViews(client: RemoteClient) {
  return vi.spyOn(BackendClient.backendOf(client) as RemoteBackend, "clusterView");
}

it("idle and watching clients follow a cluster whose members have all been replaced", async () => {
  const [first, second] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const old = await engineIn(temporaryDirectory(), { listen: first, initialCluster: `1=${first}` });
  await old.waitReady();
  const clients = [await connect([first]), await connect([first]), connectLazily([first])] as const;
  for (const client of clients) onTestFinished(() => client.close());
  const [watcher, idle, lazy] = clients;
  const watch = watcher.watch("key");
  await watch.ready();
  await lazy.get("key");
  await using pinned = connectLazily([first]);
  await pinned.get("key", { consistency: "eventual" });
  const pinnedView = spyOnViews(pinned);
  const views = clients.map(spyOnViews);

  const next = await engineIn(temporaryDirectory(), { nodeId: 2, listen: second, join: [first] });
  await next.waitReady();
  await expect
    .poll(() => old.admin.promoteMember(2).then(() => "promoted", String))
    .toBe("promoted");
  // Well before a client's first periodic check.
  const haveAsked = () => views.every(({ mock }) => mock.settledResults[0]?.type === "fulfilled");
  await expect.poll(haveAsked, { timeout: 5_000 }).toBe(true);
  await old.admin.removeMember(1);
  await old.closed;

  await next.client().put("key", "moved", { timeoutMs: 15_000 });
  expect(await idle.getString("key")).toBe("moved");
  expect(await lazy.getString("key")).toBe("moved");
  const { value } = await watch[Symbol.asyncIterator]().next();
  expect(value?.events).toHaveLength(1);
  // Eventual reads would go back in time if this client moved to a node that is further behind.
  expect(pinnedView).not.toHaveBeenCalled();
});
