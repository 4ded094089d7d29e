import { describe, expect, it } from "vitest";
import { isWindows, skipAllIf } from "../../checks/platforms/skips.js";
import type { AppProcess } from "./app-process.js";
import { Stage } from "./stage.js";

skipAllIf(isWindows, "the simulated machine has Unix paths");

const address = (id: number) => `127.0.0.1:${9080 + id}`;
const initialCluster = [1, 2, 3].map((id) => `${id}=${address(id)}`).join();

/** The members are three directories of one simulated machine. */
const startOn = (stage: Stage, nodeId: number, settings = {}) =>
  stage.startIn(`/member-${nodeId}`, {
    nodeId,
    listen: address(nodeId),
    initialCluster,
    ...settings,
  });

/** Returns the hosts of three members, the leader's first. */
async function startCluster(stage: Stage, settings = {}): Promise<AppProcess[]> {
  const all = [1, 2, 3].map((id) => startOn(stage, id, settings));
  await stage.until(() => all.every(({ state }) => state === "running"));
  for (const one of all) await stage.run(one, ({ client }) => client.put("up", "", patiently));
  await stage.pass(1_000);
  const leads = all.map(({ engine }) => engine!.isLeader);
  return [...all.filter((_, at) => leads[at]), ...all.filter((_, at) => !leads[at])];
}

const patiently = { timeoutMs: 30_000 };
const idOf = ({ engine }: AppProcess) => engine!.identity.nodeId;

describe("an application on three members", () => {
  it("applies each write of a host once when the leader dies", async () => {
    using stage = new Stage();
    const [leader, follower] = await startCluster(stage);
    const count = async ({ client }: AppProcess, key: string) => {
      for (let at = 0; at < 50; at++) await client.put(key, "");
      return (await client.range(key)).entries[0]!.version;
    };
    const versions = stage.begin(follower!, (one) =>
      Promise.all(["a", "b", "c", "d"].map((key) => count(one, key))),
    );
    await stage.pass(50);
    stage.inflict(leader!, "kill");
    expect(await versions()).toEqual([50, 50, 50, 50]);
  });

  it("lets once wait for the first majority, but not for a later one", async () => {
    using stage = new Stage();
    const first = startOn(stage, 1);
    await stage.until(() => first.state === "running");
    const migrate = ({ client, library }: AppProcess) => library.once(client, "x", () => "done");
    const migrated = stage.begin(first, migrate);
    await stage.pass(60_000);
    const others = [2, 3].map((id) => startOn(stage, id));
    expect(await migrated()).toBe("done");
    for (const one of others) stage.inflict(one, "kill");
    await stage.pass(10_000);
    await expect(stage.run(first, migrate)).rejects.toMatchObject({ outcome: "rejected" });
  });

  it("tells a guest without a majority so, and does not blame its host", async () => {
    using stage = new Stage();
    const [leader, other, host] = await startCluster(stage);
    const guest = startOn(stage, idOf(host!));
    await stage.until(() => guest.state === "running");
    for (const one of [leader!, other!]) stage.inflict(one, "suspend", 120_000);
    await stage.pass(10_000);
    const calls = [
      ({ client }: AppProcess) => client.get("a"),
      ({ client, library }: AppProcess) => library.records(client, "r/").update("a", () => 1),
    ];
    for (const call of calls) {
      const error = await stage.run(guest, call).catch((thrown) => thrown);
      expect(error).toMatchObject({ code: "CLUSTER_UNAVAILABLE", outcome: "rejected" });
      expect(error.message).not.toContain("kill");
    }
  });

  it("ends the engines of a removed member", async () => {
    using stage = new Stage();
    const [leader, host] = await startCluster(stage);
    const id = idOf(host!);
    const guest = startOn(stage, id);
    await stage.until(() => guest.state === "running");
    await stage.run(leader!, ({ engine }) => engine!.admin.removeMember(id));
    const removedMs = stage.nowMs;
    for (const one of [host!, guest])
      expect(await stage.run(one, ({ engine }) => engine!.closed)).toMatchObject({
        code: "NODE_REMOVED",
      });
    expect(stage.nowMs - removedMs).toBeLessThan(30_000);
  });

  it.each([0, 1, 2])("keeps a majority until member %i has finished its job", async (busyAt) => {
    using stage = new Stage();
    const all = await startCluster(stage, { closeTimeoutMs: 15_000 });
    const id = await stage.run(all[busyAt]!, async (one) => {
      const mails = one.library.queue(one.client, "mails");
      mails.work(() => one.sleep(5_000));
      return (await mails.add(null)).id;
    });
    await stage.pass(500);
    const stoppedMs = stage.nowMs;
    for (const one of all) one.stop();
    await stage.until(() => all.every(({ state }) => state === "ended"));
    expect(stage.nowMs - stoppedMs).toBeLessThan(10_000);
    const [next] = await startCluster(stage);
    const job = await stage.run(next!, ({ client, library }) =>
      library.queue(client, "mails").get(id),
    );
    expect(job).toMatchObject({ state: "completed" });
  });

  it("stops one member without waiting for the jobs of the others", async () => {
    using stage = new Stage();
    const [leader, follower] = await startCluster(stage);
    await stage.run(leader!, async (one) => {
      const mails = one.library.queue(one.client, "mails");
      mails.work(() => one.sleep(60_000));
      await mails.add(null);
    });
    const stoppedMs = stage.nowMs;
    follower!.stop();
    await stage.until(() => follower!.state === "ended");
    expect(stage.nowMs - stoppedMs).toBeLessThan(1_000);
  });
});
