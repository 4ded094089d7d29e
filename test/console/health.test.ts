import { describe, expect, it } from "vitest";
import type { NodeReport } from "../../src/client/index.ts";
import { lockProblems, nodeProblems } from "../../src/console/health/problems.ts";
import { readHealth } from "../../src/console/health/read-health.ts";
import { listLocks, schedule, withLock } from "../../src/coordination/index.ts";
import { checkHealth } from "../../src/host/console.ts";
import { queue } from "../../src/jobs/index.ts";
import { gate, testEngine } from "../jobs/engine-bed.ts";

const forever = () => new Promise<never>(() => undefined);

describe("checkHealth", () => {
  it("calls a busy queue and a held lock a problem only after a minute", async () => {
    const { engine, client } = await testEngine({ closeTimeoutMs: 2 });
    const jobs = queue(client, "slow");
    await jobs.addMany([{ data: 1 }, { data: 2 }]);
    jobs.work(forever);
    const release = gate();
    const holders = [1, 2].map(() => withLock(client, "export", () => release.opened));
    await expect
      .poll(() => checkHealth(engine))
      .toMatchObject({
        problems: [],
        unchecked: [],
        contended: [{ name: "export" }],
        queues: [{ reason: { kind: "busy" } }],
      });
    await engine.skipTime(130_000);
    expect((await checkHealth(engine)).problems).toMatchObject([
      {
        area: "jobs",
        name: "slow",
        message: expect.stringMatching(/the oldest for 2 min\. All slots/),
      },
    ]);
    // The age of a lock follows the real clock.
    const [lock] = (await listLocks(client)).locks;
    expect(lockProblems({ ...lock!, isStuck: true })).toMatchObject([
      {
        area: "lock",
        name: "export",
        message: expect.stringMatching(/has held it for .*, and 1 caller/),
      },
    ]);
    release.open();
    await Promise.all(holders);
  });

  it("names a worker whose clock is ahead", async () => {
    const { engine, client } = await testEngine();
    queue(client, "trials").work(forever);
    const workers = () => client.range({ prefix: "_coordination/jobs/trials/live/worker" });
    await expect.poll(async () => (await workers()).count).toBe(1);
    expect((await checkHealth(engine)).problems).toEqual([]);
    const [{ key, value, lease }] = (await workers()).entries;
    const card = JSON.parse(Buffer.from(value).toString());
    await client.put(key, JSON.stringify({ ...card, since: card.since + 3_630_000 }), { lease });
    expect((await checkHealth(engine)).problems).toMatchObject([
      {
        severity: "error",
        message: expect.stringMatching(/clock of a worker .* at least 60 min ahead/),
      },
    ]);
  });

  it.each([
    { statuses: ["active"], problems: 0 },
    { statuses: ["active", "readOnly"], problems: 0 },
    { statuses: ["active", "promotable"], problems: 1 },
    { statuses: ["active", "active"], problems: 1 },
    { statuses: ["active", "active", "active"], problems: 0 },
  ])("has $problems problems with the members $statuses", async ({ statuses, problems }) => {
    const members = async () => statuses.map((status) => ({ status }));
    const source = { client: undefined, status: undefined, members, timeoutMs: 5_000 };
    expect((await readHealth(source)).problems).toHaveLength(problems);
  });

  it("reports failed jobs for an hour, and a schedule that no process has run", async () => {
    const { engine, client } = await testEngine();
    const jobs = queue(client, "broken");
    const worker = jobs.work(() => Promise.reject(new Error("no")), { onError: () => undefined });
    await expect(jobs.result((await jobs.add(null, { attempts: 1 })).id)).rejects.toThrow("no");
    await worker.close();
    const hourly = schedule(client, "report", "0 * * * *", () => undefined);
    await expect
      .poll(async () => (await client.range({ prefix: "_coordination/schedule/" })).count)
      .toBe(1);
    await hourly[Symbol.asyncDispose]();
    const failed = {
      severity: "warning",
      name: "broken",
      message: expect.stringMatching(/^1 job has failed/),
    };
    expect((await checkHealth(engine)).problems).toContainEqual(expect.objectContaining(failed));
    await engine.skipTime(2 * 3_600_000);
    expect((await checkHealth(engine)).problems).toMatchObject([
      {
        severity: "error",
        area: "schedule",
        name: "report",
        message: expect.stringContaining("missed"),
      },
    ]);
  });

  it("reports the stored schedules that are due while no worker can add their jobs", async () => {
    const { engine, client } = await testEngine();
    const jobs = queue(client, "digests");
    for (const id of ["a", "b", "c"]) await jobs.schedule(id, "0 0 1 1 *", null);
    await jobs.pauseSchedule("a");
    expect(await checkHealth(engine)).toMatchObject({ problems: [], queues: [{ schedules: 3 }] });
    await engine.skipTime(366 * 86_400_000);
    const problem = (severity: string, text: RegExp) => [
      { severity, area: "jobs", name: "digests", message: expect.stringMatching(text) },
    ];
    const problems = async () => (await checkHealth(engine)).problems;
    expect(await problems()).toEqual(
      problem(
        "error",
        /Schedule "b" has been due since .*, and 1 more is due\. The queue has no worker/,
      ),
    );
    await jobs.pause();
    expect(await problems()).toEqual(problem("warning", /is paused, and it has no worker/));
    await jobs.resume();
    const worker = "_coordination/jobs/digests/live/worker/w";
    await client.put(worker, JSON.stringify({ slots: 1, undoes: true }));
    expect(await problems()).toEqual([]);
  });

  it("names a queue that it cannot read, and still checks the others", async () => {
    const { engine, client } = await testEngine();
    await client.put("_coordination/jobs/a/live/config", "not JSON");
    await queue(client, "b").add(null);
    expect((await checkHealth(engine)).problems).toMatchObject([
      { name: "a", message: expect.stringContaining("is not JSON") },
      { name: "b", message: expect.stringContaining("no worker") },
    ]);
  });

  it("reports a node that does not respond", async () => {
    const { problems } = await readHealth({ client: undefined, status: forever, timeoutMs: 1 });
    expect(problems).toMatchObject([
      { area: "node", message: expect.stringContaining("has not responded within 1 ms") },
    ]);
  });

  it("refuses an engine's client", async () => {
    const { client } = await testEngine();
    await expect(checkHealth(client as never)).rejects.toThrow("pass an engine");
  });
});

const space = { usedBytes: 85, quotaBytes: 100, level: "ample" };

it.each([
  [{ space, backups: { lagMs: 59_000 }, peers: [{ id: 2, silentMs: 2_000 }] }, []],
  [{ leaderId: undefined }, ["There is no leader, so nothing can be written."]],
  [{ peers: [{ id: 2, silentMs: 9_000 }] }, ["Node 2 has not responded to the leader for 9 s."]],
  [{ backups: { lagMs: 300_000 } }, ["The backup lacks the writes of the last 5 min."]],
  [
    { backups: { failure: "403", isOverdue: true } },
    ["The last backup failed: 403.", "The backup is overdue."],
  ],
  [{ space: { ...space, level: "scarce" } }, ["The store uses 85 % of its quota."]],
  [{ space: { ...space, level: "full" } }, [expect.stringContaining("refuses writes")]],
  [{ space: { ...space, alarm: "NOSPACE" } }, [expect.stringContaining("alarm NOSPACE")]],
])("finds the problems of a node with %j", (fields, messages) => {
  const report = { leaderId: 1, peers: [], ...fields } as unknown as NodeReport;
  expect(nodeProblems(report).map(({ message }) => message)).toEqual(messages);
});
