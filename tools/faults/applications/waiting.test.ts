// @group processes quick
import { describe, expect, it } from "vitest";
import { isWindows, skipAllIf } from "../../checks/platforms/skips.ts";
import type { AppProcess } from "./app-process.ts";
import { Stage } from "./stage.ts";

skipAllIf(isWindows, "the simulated machine has Unix paths");

const lockIn = ({ client, library }: AppProcess) => library.acquireLock(client, "l");
const failure = (call: Promise<unknown>) => call.then(undefined, (error: Error) => error);

/** Makes one call of each kind, and more writes than may be in flight. */
const callEverything = ({ client, engine }: AppProcess) =>
  Promise.all([
    client.grantLease(6_000),
    client.get("key"),
    client.watch("key").ready(),
    client.watchMembership().next(),
    engine!.admin.status(),
    ...Array.from({ length: 1_100 }, (_, at) => client.put(`key/${at}`, "")),
  ]);

describe("a blocked host", () => {
  it.each([{}, { listen: "127.0.0.1:9081" }])(
    "with settings %j costs the others no lock, call or start",
    async (settings) => {
      using stage = new Stage();
      const host = await stage.start(settings);
      const guest = await stage.start({ mayHost: false, exactlyOnce: false });
      const lock = await stage.run(guest, lockIn);
      stage.inflict(host, "block", 120_000);
      const calls = stage.begin(guest, callEverything);
      expect((await stage.start(settings)).state).toBe("running");
      const [lease] = await calls();
      await stage.run(guest, () => lock.put("key", "still held"));
      expect(await stage.run(guest, () => lease.isHeld)).toBe(true);
    },
  );

  it("fails calls and starts after ten minutes", async () => {
    using stage = new Stage();
    const [host, guest] = [await stage.start(), await stage.start()];
    stage.inflict(host, "block", 900_000);
    const read = stage.begin(guest, ({ client }) => client.get("key"));
    expect((await stage.start()).state).toBe("ended");
    await expect(read()).rejects.toMatchObject({ outcome: "rejected" });
    expect(Math.round(stage.nowMs / 60_000)).toBe(10);
  });
});

describe("a suspended host", () => {
  const silent = "process 101 (node main.js) has /data open but is not responding";

  it("keeps the directory, and fails calls and starts", async () => {
    using stage = new Stage();
    const [host, guest] = [await stage.start(), await stage.start()];
    stage.inflict(host, "suspend", 60_000);
    const read = stage.run(guest, ({ client }) => client.get("key"));
    await expect(read).rejects.toMatchObject({ outcome: "rejected" });
    await stage.start();
    expect(stage.lines.join("\n")).toContain(`start failed with DATA_DIR_LOCKED: ${silent}`);
    await stage.pass(60_000);
    expect(await stage.run(guest, ({ engine }) => engine!.host?.pid)).toBe(101);
  });

  it.each([
    { suspendedMs: 5_000, state: "running" },
    { suspendedMs: 15_000, state: "ended" },
  ])("for $suspendedMs ms leaves a start $state that has waited for its block", async (each) => {
    using stage = new Stage();
    const host = await stage.start();
    stage.inflict(host, "block", 60_000);
    const suspend = () => stage.inflict(host, "suspend", each.suspendedMs);
    stage.scene.world.scheduleAt(stage.nowMs + 20_000, suspend);
    expect((await stage.start()).state).toBe(each.state);
  });

  it("is reported once, and again when it resumes", async () => {
    using stage = new Stage();
    const [host, guest] = [await stage.start(), await stage.start()];
    const hostInfo = () => stage.run(guest, ({ engine }) => engine!.host);
    stage.inflict(host, "suspend", 20_000);
    const read = stage.begin(guest, ({ client }) => client.get("key", { timeoutMs: 30_000 }));
    await stage.pass(10_000);
    expect(await hostInfo()).toMatchObject({ pid: 101, isSilent: true });
    expect(await read()).toBeUndefined();
    await stage.pass(1_000);
    expect(await hostInfo()).not.toHaveProperty("isSilent");
    const reports = stage.lines.filter((line) => line.includes("responding"));
    expect(reports).toEqual([
      expect.stringContaining(silent),
      expect.stringContaining("process 101 is responding again"),
    ]);
  });
});

it("a successor that gets no CPU time costs a guest no call and no lock", async () => {
  using stage = new Stage();
  const [host, successor] = [await stage.start(), await stage.start()];
  const guest = await stage.start({ mayHost: false });
  const lock = await stage.run(guest, lockIn);
  stage.inflict(successor, "suspend", 30_000);
  stage.inflict(host, "kill");
  const calls = stage.begin(guest, callEverything);
  const error = await stage.run(guest, ({ client }) =>
    failure(client.get("key", { timeoutMs: 8_000 })),
  );
  const message = expect.stringContaining("process 102 (main.js) is taking over /data");
  expect(error).toMatchObject({ outcome: "rejected", message });
  await calls();
  await stage.run(guest, () => lock.put("key", "still held"));
});

it("a host of version 0.1.0 is reported as too old for guests", async () => {
  using stage = new Stage();
  const { runtime } = stage.machine.spawn().main;
  const fs = runtime.builtin("fs") as typeof import("node:fs");
  const net = runtime.builtin("net") as typeof import("node:net");
  for (const path of ["/data", "/data/lock"]) fs.mkdirSync(path);
  // The lock socket is all that this version exposes.
  const old = net.createServer((socket) =>
    socket.on("error", () => undefined).write("101\nheld\n"),
  );
  old.listen({ path: `/data/lock/${"0".repeat(16)}` });
  await stage.start();
  expect(stage.lines.join("\n")).toMatch(
    /DATA_DIR_LOCKED: process 101 .*cannot share it: stop that process first/,
  );
});

it("a successor without a port that blocks as it starts costs a guest no lock", async () => {
  using stage = new Stage();
  const [host, successor] = [await stage.start({ listen: "127.0.0.1:9081" }), await stage.start()];
  const guest = await stage.start({ mayHost: false });
  const lock = await stage.run(guest, lockIn);
  stage.inflict(host, "kill");
  await stage.until(() => stage.lines.some((line) => line.includes("102: logs: leader in term 2")));
  stage.inflict(successor, "block", 30_000);
  await stage.pass(31_000);
  await stage.run(guest, () => lock.put("key", "still held"));
});
