// @group processes
import { hostname } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { runCli } from "../../../src/cli/run-cli.ts";
import { acquireLock, elect, semaphore, tryLock } from "../../../src/coordination/index.ts";
import { EmbeddedEngine } from "../../../src/index.ts";
import { isWindows } from "../../../tools/checks/platforms/skips.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { capture } from "../captured-io.ts";
import { command, scratchFolder } from "../engine-processes.ts";
import { startWatchedApp, type WatchedApp } from "../watched-app.ts";

async function run(...args: readonly string[]) {
  const { io, result } = capture();
  return { code: await runCli(args, io), ...result() };
}

describe("locks and schedules with --data-dir", () => {
  let app: WatchedApp;
  beforeAll(async () => {
    app = await startWatchedApp();
  });
  afterAll(() => app?.[Symbol.asyncDispose]());

  const machine = hostname();
  const self = { machine, pid: process.pid };
  const list = async (...args: readonly string[]) =>
    (await run(...args, "--data-dir", app.dataDir)).out;

  it("can verify the host's data", async () => {
    expect(await list("verify")).toMatch(/^node 1 {2}[0-9a-f]{16}\nok, all members/);
  });

  it("names the process of every holder and waiter, the host and its guests", async ({ skip }) => {
    skip(isWindows, "sets process.title, which on Windows belongs to the console");
    const { title } = process;
    onTestFinished(() => {
      process.title = title;
    });
    process.title = "renamed";
    const worker = { machine, pid: app.host.pid, name: "shared-worker.mjs" };
    // A separate process, because the command leaves itself out.
    const listed = async () =>
      JSON.parse((await command("locks", "--json", "--data-dir", app.dataDir).exited).stdout);
    await expect.poll(listed).toMatchObject({
      locks: [
        {
          kind: "election",
          name: "work",
          holders: [{ process: worker }],
          waiters: [{ process: self, value: "10.0.0.7:80" }],
        },
        { kind: "lock", name: "pay\u202eroll\u200b", holders: [{ process: self }], waiters: [] },
        { kind: "semaphore", name: "uploads", limit: 3, holders: [{ process: self }] },
      ],
      host: worker,
      guests: [{ ...self, name: "renamed" }],
      more: false,
    });
  });

  it("prints a table in which every character of a name is visible", async () => {
    const out = await list("locks");
    expect(out).toMatch(
      new RegExp(`^election +work +leads +${machine} +${app.host.pid} +shared-worker.mjs `, "m"),
    );
    expect(out).toMatch(/^lock +pay\\u202eroll\\u200b +holds /m);
    expect(out).toMatch(new RegExp(`^host +${machine} +${app.host.pid} +shared-worker.mjs `, "m"));
  });

  it("lists only the names with a prefix", async () => {
    expect(JSON.parse(await list("locks", "up", "--json")).locks).toMatchObject([
      { name: "uploads" },
    ]);
    expect(await list("schedules", "none")).toMatch(/^nothing is scheduled\n/);
  });

  it("shows why a run failed, and which process is running a job", async () => {
    await expect
      .poll(async () => JSON.parse(await list("schedules", "--json")).schedules)
      .toMatchObject([
        { name: "clean up", state: "failed", error: expect.stringContaining("\n\u001b[2Jusers") },
        { name: "report", state: "running", process: self, error: null },
      ]);
    expect(await list("schedules")).toMatch(/^clean up .*no such table:\\n\\u001b\[2Jusers$/m);
  });
});

describe("locks and schedules with --endpoints", () => {
  async function node() {
    const listen = `127.0.0.1:${await freePort()}`;
    const engine = await EmbeddedEngine.start(join(scratchFolder(), "data"), {
      listen,
      segmentBytes: 4 << 20,
    });
    onTestFinished(() => engine.close());
    const putAll = (keys: readonly string[], value = "") =>
      engine
        .client()
        .txn()
        .then(...keys.map((key) => ({ kind: "put", key, value }) as const))
        .commit();
    return {
      client: engine.client(),
      putAll,
      list: (name: string) => run(name, "--json", "-e", listen),
      print: (...args: readonly string[]) => run(...args, "-e", listen),
    };
  }

  it("releases one lock, and shows since when its next holder has it", async () => {
    const { client, list, print } = await node();
    const sinceMs = async () =>
      Date.parse(JSON.parse((await list("locks")).out).locks[1].holders[0].since);
    const askedMs = Date.now();
    const [first, other] = [await acquireLock(client, "a"), await acquireLock(client, "a-b")];
    const waiting = acquireLock(client, "a");
    await expect.poll(async () => (await print("locks")).out).toMatch(/ waits .* 20\d\d-.*Z$/m);
    expect(await sinceMs()).toBeGreaterThanOrEqual(askedMs - 1);

    const releasedMs = Date.now();
    const { code, out } = await print("locks", "release", "a");
    expect(code).toBe(0);
    expect(out).toMatch(
      new RegExp(`^released lock "a" of process ${process.pid} .*token \\d+\\n$`),
    );
    const second = await waiting;
    await expect.poll(() => first.signal.reason).toMatchObject({ code: "LOCK_LOST" });
    await expect.poll(sinceMs).toBeGreaterThanOrEqual(releasedMs);
    expect([second.isHeld, other.isHeld]).toEqual([true, true]);
  });

  it("releases nothing unless exactly one holder matches", async () => {
    const { client, list, print } = await node();
    const permits = semaphore(client, "release", 2);
    const [permit] = [await permits.tryAcquire(), await permits.tryAcquire()];
    await elect(client, "release");
    const release = (...args: readonly string[]) => print("locks", "release", "release", ...args);
    expect(await release()).toMatchObject({ code: 1, err: expect.stringContaining("3 holders") });
    expect(await release("--kind", "lock")).toMatchObject({ code: 3, out: "" });
    expect((await print("locks", "release")).err).toContain("missing required argument");

    const released = await release("--fencing-token", `${permit!.token}`, "--json");
    expect(JSON.parse(released.out)).toMatchObject({ holder: { token: permit!.token } });
    expect((await release("--kind", "election")).code).toBe(0);
    expect(JSON.parse((await list("locks")).out).locks).toMatchObject([
      { kind: "semaphore", holders: [{ token: permit!.token + 1 }] },
    ]);
  });

  it("omits a queue that it could not read completely, and still lists the other kinds", async () => {
    const { client, putAll, list } = await node();
    await putAll(
      Array.from({ length: 10_000 }, (_, at) => `_coordination/election/big/queue/1/${at}`),
    );
    await putAll(["_coordination/election/big/queue/1/last"]);
    await tryLock(client, "small");
    const { out, err } = await list("locks");
    expect(JSON.parse(out)).toEqual({
      locks: [expect.objectContaining({ name: "small" })],
      more: true,
    });
    expect(err).toContain("the list is truncated");
  });

  it.each([
    { name: "locks", prefix: "_coordination/once/" },
    { name: "schedules", prefix: "_coordination/schedule/" },
  ])("does not claim that there are no $name if the list is truncated", async (listing) => {
    const { putAll, print } = await node();
    await putAll(Array.from({ length: 10_000 }, (_, at) => `${listing.prefix}${at}/result`));
    await putAll([`${listing.prefix}last/result`]);
    const { out, err } = await print(listing.name);
    expect(out).toBe(`no ${listing.name} among the keys that were read\n`);
    expect(err).toContain("the list is truncated");
  });

  it("lists a schedule whose record has an impossible time", async () => {
    const { putAll, list } = await node();
    await putAll(["_coordination/schedule/odd/record"], "9000000000000000 done");
    expect(JSON.parse((await list("schedules")).out).schedules).toMatchObject([
      { name: "odd", last: null },
    ]);
  });
});
