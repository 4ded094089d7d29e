import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../base/ids.ts";
import { dequeue } from "../../../client/api/kv/enqueue.ts";
import { EmbeddedClient } from "../clients/embedded-client.ts";
import { grant, putBound, watchEvents } from "../driver/testing/kv-commands.ts";
import { follow, outcomeOf, resolved } from "../driver/testing/outcome.ts";
import { type RunningKvNode, startCluster, startLeader } from "../driver/testing/start-kv-node.ts";

const queue = "_coordination/lock/a/queue/1/";
const key = `${queue}1`;

/** Gives `running` a held lock and another leased key. From then on, the test syncs its log. */
async function withLock(running: RunningKvNode) {
  const { node, clock, storage } = running;
  for (const command of [grant(1, 60_000), putBound(key, 1), putBound("other", 1)]) {
    await resolved(clock, node.write(command));
  }
  storage.automatic = false;
  const client = new EmbeddedClient(node);
  const release = (name = key, bounds = {}) => {
    const state = { isAnswered: false };
    const onOrdered = (): void => {
      state.isAnswered = true;
    };
    const done = follow(dequeue(client, name, bounds, onOrdered));
    return Object.assign(state, { done });
  };
  const sync = async (): Promise<void> => {
    await clock.advance(0);
    storage.sync();
    await clock.advance(0);
  };
  return { ...running, client, release, sync };
}

const alone = async () => withLock(await startLeader());
const released = { kind: "resolved", value: true };

describe("the release of a lock on a lone node", () => {
  it("is answered at once, and shares the sync of the next write", async () => {
    const running = await alone();
    const { client, clock, storage, release, sync } = running;
    const events = watchEvents(running);
    const { isAnswered, done } = release();
    await clock.advance(1);
    expect([isAnswered, storage.unsynced]).toEqual([true, 0]);
    const taken = follow(client.compareAndSwap(key, undefined, "next"));
    await clock.advance(0);
    expect([storage.unsynced, done().kind, events]).toEqual([1, "pending", []]);
    await sync();
    expect([done(), taken()]).toEqual([released, released]);
  });

  it("is written within 3 ms if no write follows, and at once if someone waits", async () => {
    const { node, clock, storage, release, sync } = await alone();
    release();
    await clock.advance(3);
    expect(storage.unsynced).toBe(1);
    for (const id of [2, 3]) void node.write(putBound(queue + id, 1));
    await sync();
    const { isAnswered } = release(`${queue}2`);
    await clock.advance(0);
    expect([isAnswered, storage.unsynced]).toEqual([true, 1]);
  });

  it("survives its timeout, an abort and a full disk", async () => {
    const { client, clock, storage, release, sync } = await alone();
    const aborter = new AbortController();
    const { done } = release(key, { timeoutMs: 1, signal: aborter.signal });
    const put = follow(client.put("k", "v"));
    aborter.abort();
    storage.room(false);
    await clock.advance(10_000);
    await sync();
    expect([done(), outcomeOf(put())]).toEqual([released, "DISK_FULL rejected"]);
  });

  it("enters the log ahead of a membership change, which ends early answers", async () => {
    const { node, storage, release, sync } = await alone();
    void node.write(putBound(`${queue}x/2`, 1));
    await sync();
    release(`${queue}x/2`);
    const add = {
      kind: "addNode",
      nodeId: 2 as NodeId,
      address: "b:2",
      status: "readOnly",
    } as const;
    follow(node.membership.change(add));
    expect(release().isAnswered).toBe(false);
    await sync();
    const kinds = storage.durable.slice(-3).map(({ payload }) => payload.kind === "command");
    expect(kinds).toEqual([true, false, true]);
  });

  it("is written when the node closes", async () => {
    const { node, clock, storage, release } = await alone();
    storage.automatic = true;
    const { done } = release();
    await resolved(clock, node.driver.close());
    expect(done()).toEqual(released);
  });

  it("is not answered early for a missing key, or for a key that is not a lock's", async () => {
    const { release } = await alone();
    expect([release(`${queue}2`).isAnswered, release("other").isAnswered]).toEqual([false, false]);
  });

  describe.each(["linearizable", "lease", "eventual"] as const)("and a %s read", (consistency) => {
    const options = { consistency };
    const reads: Record<string, (client: EmbeddedClient) => Promise<unknown>> = {
      get: (client) => client.get(key, options),
      "get with a timeout": (client) => client.get(key, { consistency, timeoutMs: 1_000 }),
      getMulti: async (client) => (await client.getMulti(["x", key], options))[1],
      scanPrefix: async (client) => (await client.scanPrefix(queue, options)).entries[0],
      range: async (client) => (await client.range({ prefix: "_" }, options)).entries[0],
      leaseTimeToLive: async (client) =>
        (await client.leaseTimeToLive(1, { keys: true, consistency }))?.keys[1],
    };

    it.each(Object.entries(reads))("%s waits until it is durable", async (_, read) => {
      const { client, clock, release, sync } = await alone();
      release();
      const [found, other] = [follow(read(client)), follow(client.get("other", options))];
      await clock.advance(0);
      expect([found().kind, other().kind]).toEqual(["pending", "resolved"]);
      await sync();
      expect(found()).toEqual({ kind: "resolved", value: undefined });
    });
  });

  it("fails a read that times out waiting for it", async () => {
    const { client, clock, release } = await alone();
    release();
    const found = follow(client.get(key, { timeoutMs: 50 }));
    await clock.advance(60);
    expect(outcomeOf(found())).toBe("CLUSTER_UNAVAILABLE rejected");
  });
});

it("answers no release early in a cluster", async () => {
  const { release, clock } = await withLock((await startCluster()).leader()!);
  const state = release();
  await clock.advance(100);
  expect([state.isAnswered, state.done()]).toEqual([false, released]);
});
