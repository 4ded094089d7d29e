// @group processes
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { runCli } from "../../../src/cli/run-cli.ts";
import { schedule } from "../../../src/coordination/index.ts";
import { EmbeddedEngine } from "../../../src/index.ts";
import { queue } from "../../../src/jobs/index.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { capture } from "../captured-io.ts";
import { putMissedSchedule, putStuckLock } from "../mounted-app.ts";

let engine: EmbeddedEngine;
beforeAll(async () => {
  engine = await EmbeddedEngine.startInMemory({ listen: `127.0.0.1:${await freePort()}` });
  await putMissedSchedule(engine.client(), "runaway");
});
afterAll(() => engine.close());

async function run(...args: readonly string[]) {
  const { io, result } = capture();
  return { code: await runCli([...args, "-e", engine.address!], io), ...result() };
}

it("schedules run starts a run, and names its process", async () => {
  const work = vi.fn();
  await using _ = schedule(engine.client(), "a\u001b", "0 0 1 1 *", work);
  await expect.poll(async () => (await run("schedules", "a")).out).toContain("never");
  const { code, out } = await run("schedules", "run", "a\u001b");
  expect([code, work.mock.calls.length]).toEqual([0, 1]);
  expect(out).toContain(`started schedule "a\\u001b" in process ${process.pid} `);
  await expect.poll(async () => (await run("schedules", "a")).out).toContain("done (manual)");
});

it("schedules run exits with 3 and says why nothing was started", async () => {
  expect(await run("schedules", "run", "runaway", "--timeout", "500")).toMatchObject({
    code: 3,
    err: expect.stringContaining('no process took schedule "runaway" within 500 ms'),
  });
  const { code, out } = await run("schedules", "run", "other", "--json");
  expect([code, JSON.parse(out)]).toMatchObject([3, { started: false, reason: "notFound" }]);
});

it("schedules shows missed times", async () => {
  expect((await run("schedules", "runa")).out).toMatch(
    /MISSED.*\nrunaway .* 2020-01-02T03:00:00Z /,
  );
  const { schedules } = JSON.parse((await run("schedules", "runa", "--json")).out);
  expect(schedules).toMatchObject([{ missedAt: "2020-01-02T03:00:00Z" }]);
});

it("schedules points to the schedules of queues if it finds nothing", async () => {
  expect(await run("schedules", "mails")).toMatchObject({ code: 0, err: "" });
  for (const name of ["bills", "mails"])
    await queue(engine.client(), name).schedule("a", "0 0 1 1 *", 1);
  const hint = `see "d-engine queue schedules mails --endpoints ${engine.address}"`;
  expect(await run("schedules", "mails")).toMatchObject({
    code: 0,
    err: expect.stringContaining(hint),
  });
  expect((await run("schedules", "run", "digest")).err).toContain("queue schedules bills");
  expect((await run("schedules", "pause", "mails", "a")).err).toContain('"d-engine queue --help"');
  expect((await run("schedules", "runaway")).err).toBe("");
});

it("locks shows for how long a lock has been held, and marks one that others wait for", async () => {
  await putStuckLock(engine.client(), "invoices", "worker");
  expect((await run("locks")).out).toMatch(/^lock +invoices +holds \(stuck\? 1 waiting\) .* 10m /m);
  expect(JSON.parse((await run("locks", "--json")).out).locks).toMatchObject([{ stuck: true }]);
});
