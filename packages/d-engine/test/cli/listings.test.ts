import { hostname } from "node:os";
import { join } from "node:path";
import { tryLock } from "@d-engine/coordination";
import { freePort } from "@d-engine/harness";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { isWindows } from "../../../../tools/checks/platforms/skips.js";
import { runCli } from "../../src/cli/run-cli.js";
import { EmbeddedEngine } from "../../src/index.js";
import { capture } from "../captured-io.js";
import { command, scratchFolder } from "../engine-processes.js";
import { startWatchedApp, type WatchedApp } from "../watched-app.js";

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
      print: (name: string) => run(name, "-e", listen),
    };
  }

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
