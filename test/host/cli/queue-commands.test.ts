// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { Queue as BullQueue } from "bullmq";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { bullmqBackend } from "../../../src/adapters/bullmq/index.ts";
import { runCli } from "../../../src/cli/run-cli.ts";
import { EmbeddedEngine } from "../../../src/index.ts";
import { PermanentFailure, type Queue, queue } from "../../../src/jobs/index.ts";
import { QueueStore } from "../../../src/jobs/store/queue-store.ts";
import { capture } from "../captured-io.ts";
import { command, small } from "../engine-processes.ts";
import { addFailed, TRICKY, troubledQueue } from "../troubled-queue.ts";

let folder: string;
let engine: EmbeddedEngine;
let mails: AsyncDisposable;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "queues-"));
  engine = await EmbeddedEngine.start(folder, small);
  mails = await troubledQueue(engine.client(), "mails");
});

afterAll(async () => {
  await mails?.[Symbol.asyncDispose]();
  await engine?.close();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});

async function run(...args: readonly string[]) {
  const { io, result } = capture();
  return { code: await runCli(["queue", ...args, "--data-dir", folder], io), ...result() };
}

const json = async (...args: readonly string[]) => JSON.parse((await run(...args, "--json")).out);
const time = expect.stringMatching(/^\d{4}-.*Z$/);

describe("queue list and show", () => {
  it("counts the jobs of each queue", async () => {
    const counts = { waiting: 1, delayed: 1, active: 1, completed: 1, failed: 1 };
    expect(await json("list")).toMatchObject({
      queues: [{ name: "mails", paused: false, counts, workers: 1, waitingSince: time }],
      bullmq: [],
      more: false,
    });
    expect((await run("list")).out).toMatch(
      /^NAME +WAITING .*\nmails( +1){6} +\d{4}-.*Z +All slots are busy.*\n$/,
    );
  });

  it("lists the jobs with their workers and errors", async () => {
    const { out } = await run("show", "mails");
    expect(out).toMatch(new RegExp(`^running +active +1/5 .* ${hostname()} +${process.pid} `, "m"));
    expect(out).toMatch(/^failed +failed +1\/1 .* TypeError: <b>/m);
    expect((await json("show", "mails", "--state", "delayed")).jobs).toMatchObject([
      { id: "later", data: 5, runAt: time, error: null },
    ]);
  });

  it("prints one job in full", async () => {
    expect((await run("show", "mails", "done")).out).toMatch(/^data +1\nresult +"sent"\n$/m);
    expect(await json("show", "mails", "failed")).toMatchObject({
      state: "failed",
      data: { text: TRICKY },
      error: { name: "TypeError", message: TRICKY },
    });
  });

  it("prints the code and the causes of a job's error", async () => {
    const jobs = queue(engine.client(), "caused");
    const cause = new Error("refused");
    const error = Object.assign(new PermanentFailure("no mail", { cause }), { code: "E550" });
    await using _ = jobs.work(() => Promise.reject(error), { onError: () => undefined });
    const { id } = await jobs.add(null);
    await expect(jobs.result(id)).rejects.toThrow("no mail");
    expect((await run("show", "caused")).out).toContain("no mail; Error: refused\n");
    expect((await run("show", "caused", id)).out).toMatch(
      /^last error .*no mail\n( +at .*\n)+ +Code: E550\n +Caused by: Error: refused\ndata/m,
    );
  });

  it("says when it lists only some jobs", async () => {
    await queue(engine.client(), "many").addMany([1, 2, 3].map((data) => ({ data })));
    const { out, err } = await run("show", "many", "--limit", "2", "--json");
    expect(JSON.parse(out)).toMatchObject({ jobs: [{ data: 1 }, { data: 2 }], more: true });
    expect(err).toContain("raise --limit");
  });

  it("keeps names, ids, data and errors from acting on the terminal", async () => {
    await using _ = await troubledQueue(engine.client(), TRICKY, TRICKY);
    const shown = String.raw`<b>"\\\n\u001b[2J\u202e`;
    await queue(engine.client(), TRICKY).schedule(TRICKY, "0 0 1 1 *", TRICKY, { group: TRICKY });
    const calls = [
      ["list"],
      ["show", TRICKY],
      ["show", TRICKY, TRICKY],
      ["retry", TRICKY, "no"],
      ["schedules", TRICKY],
      ["schedules", TRICKY, TRICKY],
    ];
    for (const args of calls) {
      for (const { out, err } of [await run(...args), await run(...args, "--json")]) {
        expect(out + err).toContain(String.raw`\n\u001b[2J\u202e`);
        expect(out + err).not.toMatch(/(?!\n)[\p{Cc}\p{Cf}]|^\\u001b/mu);
      }
    }
    expect((await run("show", TRICKY, TRICKY)).out).toContain(`last error  TypeError: ${shown}\n`);
  });
});

describe("why jobs wait", () => {
  it("is printed with the limits, for the queue and for each job", async () => {
    const jobs = queue(engine.client(), "limited");
    await jobs.configure({ concurrency: 737, rate: { max: 1, perMs: 3_600_000 } });
    await using _ = jobs.work(() => 1);
    await jobs.addMany(["a", "b"].map((id) => ({ id, data: null })));
    await jobs.result("a");
    const { out } = await run("show", "limited");
    expect(out).toMatch(/^why +The rate limit of 1 job per 1 h is used up until/m);
    expect(out).toMatch(/^limits +concurrency 737, rate 1 job per 1 h,/m);
    expect(out).toMatch(/^b +waiting .* The rate limit/m);
    expect((await run("show", "limited", "b")).out).toMatch(/^why +The rate limit/m);
    expect(await json("show", "limited")).toMatchObject({
      limits: { concurrency: 737 },
      reason: { kind: "rate", until: time },
    });
    const { minutes } = await json("history", "limited");
    expect([minutes.length, minutes.at(-1)]).toMatchObject([60, { at: time, waiting: 1 }]);
    expect((await run("history", "limited")).out).toMatch(
      /^MINUTE +COMPLETED +FAILED +WAITING .*FAILED ATTEMPTS/,
    );
  });

  it("is in status, which points to a queue with a similar name", async () => {
    await queue(engine.client(), "mials").add(null);
    const { io, result } = capture();
    expect(await runCli(["status", "--data-dir", folder], io)).toBe(0);
    const line =
      /^problem +queue "mials": 1 job is waiting. The queue has no worker. Queue "mails" has/m;
    expect(result().out).toMatch(line);
  });

  it("is a signal, which send delivers, after the steps of an earlier attempt", async () => {
    const jobs = queue(engine.client(), "stepped");
    await jobs.add(null, { id: "a", backoff: { fixedMs: 5 } });
    await using _ = jobs.work(
      async (job) => {
        await job.step("fetch", () => 7);
        if (job.attempt === 1) throw new Error("first");
        return await job.waitFor("approved");
      },
      { onError: () => undefined },
    );
    await expect.poll(async () => (await jobs.get("a"))?.waitingFor).toBeDefined();
    const { out } = await run("show", "stepped", "a");
    expect(out).toMatch(/^attempts +2 of 5$/m);
    expect(out).toMatch(
      /^attempt +1 +failed .*first\n +step +fetch +done .* 7\nattempt +2 +delayed .*\n +signal +approved +waiting/m,
    );
    expect(await run("send", "stepped", "a", "approved", "{")).toMatchObject({
      code: 1,
      err: expect.stringContaining("must be JSON"),
    });
    expect(await json("send", "stepped", "a", "approved", '{"by":"ann"}')).toEqual({ sent: true });
    expect(await jobs.result("a")).toEqual({ by: "ann" });
    expect((await run("send", "stepped", "a", "approved")).code).toBe(3);
  });

  it("is printed for BullMQ's jobs too, which the commands also change", async () => {
    const backend = bullmqBackend(engine.client());
    const bull = new BullQueue("orders", { connection: {} }, backend);
    await bull.add("ship", { order: 7 });
    expect((await run("show", "orders", "1")).out).toMatch(
      /^name +ship\nstate +waiting\nwhy +The queue has no worker/m,
    );
    await queue(engine.client(), "orders").add(null, { id: "own" });
    expect((await run("show", "orders", "1")).code).toBe(3);
    expect(await json("cancel", "orders", "1", "--bullmq")).toEqual({ canceled: 1 });
    expect(await bull.getWaitingCount()).toBe(0);
    await bull.close();
  });

  it("pages through the jobs of a group", async () => {
    const jobs = queue(engine.client(), "groups");
    await jobs.addMany(["a1", "b1", "a2", "a3"].map((id) => ({ id, data: null, group: id[0]! })));
    const args = ["show", "groups", "--group", "a", "--state", "waiting", "--limit", "2"];
    const first = await json(...args);
    expect(first.jobs).toMatchObject([{ id: "a1" }, { id: "a2", reason: { behind: "a1" } }]);
    expect(await json(...args, "--after", first.next)).toMatchObject({
      jobs: [{ id: "a3" }],
      next: null,
    });
    expect(await json("cancel", "groups", "--state", "waiting")).toEqual({ canceled: 4 });
  });
});

describe("queue retry, remove, pause and resume", () => {
  const waiting = async (jobs: Queue) => (await jobs.list("waiting")).jobs.map(({ id }) => id);

  it("retries one job, then all others in the order in which they failed", async () => {
    const jobs = queue(engine.client(), "retried");
    await addFailed(jobs, ["c", "a", "d", "b"]);
    const startedMs = performance.now();
    const one = command("queue", "retry", "retried", "d", "--data-dir", folder);
    expect(await one.exited).toMatchObject({ status: 0, stdout: "retried 1 job\n" });
    // The process must not wait for its idle session to be closed, which takes 20 seconds.
    expect(performance.now() - startedMs).toBeLessThan(19_000);
    expect(await json("retry", "retried", "--all")).toEqual({ retried: 3 });
    expect(await waiting(jobs)).toEqual(["d", "c", "a", "b"]);
    expect(await run("remove", "retried", "a")).toMatchObject({ code: 0, out: "removed 1 job\n" });
    expect(await waiting(jobs)).toEqual(["d", "c", "b"]);
  });

  it("retries a job from a step", async () => {
    const jobs = queue(engine.client(), "sagas");
    let charges = 0;
    await using _ = jobs.work(
      async (job) => {
        const charge = await job.step("charge", () => ++charges);
        return job.step("ship", () => charge > 1 || Promise.reject(new Error("no van")), {
          attempts: 1,
        });
      },
      { onError: () => undefined },
    );
    await expect(jobs.result((await jobs.add(null, { id: "a" })).id)).rejects.toThrow("no van");
    expect((await run("show", "sagas", "a")).out).toMatch(/step +ship +failed .* Error: no van/);
    expect((await run("retry", "sagas", "--all", "--from-step", "charge")).code).toBe(2);
    expect(await json("retry", "sagas", "a", "--from-step", "charge")).toEqual({ retried: 1 });
    expect(await jobs.result("a")).toBe(true);
  });

  it("succeeds if --all finds no failed job", async () => {
    await queue(engine.client(), "healthy").add(null);
    const out = 'queue "healthy" has no failed jobs\n';
    expect(await run("retry", "healthy", "--all")).toMatchObject({ code: 0, out, err: "" });
    expect(await json("retry", "healthy", "--all")).toEqual({ retried: 0 });
  });

  it("pauses and resumes a queue, even if its jobs are removed in between", async () => {
    const jobs = queue(engine.client(), "held");
    const { id } = await jobs.add(null);
    expect(await run("pause", "held")).toMatchObject({ code: 0, out: 'paused queue "held"\n' });
    await jobs.remove(id);
    expect(await json("show", "held")).toMatchObject({ paused: true });
    expect(await json("resume", "held")).toEqual({ paused: false });
    expect(await json("show", "held")).toMatchObject({ paused: false });
  });

  it("runs delayed jobs now, removes all in a state, and deletes a queue", async () => {
    const jobs = queue(engine.client(), "bulk");
    await jobs.addMany(["a", "b", "c"].map((id) => ({ id, data: null, delayMs: 1e9 })));
    expect(await run("run", "bulk", "b")).toMatchObject({ code: 0, out: "started 1 job\n" });
    expect(await json("run", "bulk", "--all")).toEqual({ started: 2 });
    expect(await waiting(jobs)).toEqual(["b", "a", "c"]);
    expect(await json("remove", "bulk", "--state", "waiting")).toEqual({ removed: 3 });
    await jobs.add(null);
    expect((await run("delete", "bulk")).out).toBe('removed 1 job\ndeleted queue "bulk"\n');
    expect((await run("show", "bulk")).code).toBe(3);
  });

  it.each([
    ["show none", 3, 'queue "none" not found'],
    ["show mails none", 3, 'has no job "none"'],
    ["remove mails none", 3, 'has no job "none"'],
    ["retry mails done", 3, 'has no failed job "done"'],
    ["pause none", 3, 'queue "none" not found'],
    ["retry none --all", 3, 'queue "none" not found'],
    ["delete none", 3, 'queue "none" not found'],
    ["run mails done", 3, 'has no scheduled, backing-off or sleeping job "done"'],
    ["cancel mails done", 3, 'has no unfinished job "done"'],
    ["show mails --after x", 2, "--after needs --state"],
    ["remove mails", 2, "either a job id or --state"],
    ["retry mails", 2, "either a job id or --all"],
    ["retry mails failed --all", 2, "either a job id or --all"],
    ["show mails done --state failed", 2, "cannot be used with a job id"],
    ["show mails --state lost", 2, "waiting, delayed"],
    ["schedules none", 3, 'see "d-engine schedules --data-dir'],
    ["schedules mails none", 3, 'has no schedule "none"'],
    ["pause mails --schedule none", 3, 'has no schedule "none"'],
    ["pause mails --schedule ", 1, "id"],
    ["remove none --schedule a", 3, 'queue "none" not found'],
    ["remove mails done --schedule a", 2, "cannot be used with a job id"],
    ["remove mails --state failed --schedule a", 2, "cannot be used with option '--state"],
    ["schedules mails a --after b", 2, "cannot be used with a schedule id"],
    ["schedules pause mails a", 2, "NAME --schedule ID"],
    ["show ", 1, "name"],
  ])("exits `queue %s` with %i", async (args, code, message) => {
    expect(await run(...args.split(" "))).toMatchObject({
      code,
      out: "",
      err: expect.stringContaining(message),
    });
  });
});

describe("stored schedules", () => {
  const yearly = "0 0 1 1 *";

  it("are listed up to a limit, which may take several reads", async () => {
    const jobs = queue(engine.client(), "paged");
    for (const id of ["a", "b", "c", "d d"]) await jobs.schedule(id, yearly, "x".repeat(100));
    const rest = Array.from({ length: 1_000 }, (_, at) => `e${1_000 + at}`);
    await Promise.all(rest.map((id) => jobs.schedule(id, yearly, null)));
    const { out, err } = await run("schedules", "paged", "--limit", "4");
    expect(out).toMatch(/^ID +TIMES +NEXT +DATA\n(\w.* 0 0 1 1 \* \(UTC\) +\d{4}-.*Z +"x+…\n){4}$/);
    expect(err).toMatch(/continue with --after .d d.$/m);
    const page = async (...args: string[]) => {
      const { schedules, ...rest } = await json("schedules", "paged", ...args);
      return { ids: schedules.map(({ id }: { id: string }) => id), ...rest };
    };
    expect(await page("--limit", "3")).toMatchObject({
      ids: ["a", "b", "c"],
      more: true,
      next: "c",
    });
    expect(await page("--after", "c", "--limit", "5000")).toMatchObject({
      ids: ["d d", ...rest],
      more: false,
      next: null,
    });
    expect((await run("list")).out).toMatch(/SCHEDULES.*\npaged( +0){6}( +-)+ +1004 /s);
    expect(await json("show", "paged")).toMatchObject({ schedules: 1_004 });
  });

  it("are shown, paused, resumed and removed without a change to their queue", async () => {
    const jobs = queue(engine.client(), "digests");
    await jobs.schedule("ann", yearly, { to: "ann" }, { timezone: "Asia/Tokyo", group: "g" });
    const change = async (verb: string) => (await run(verb, "digests", "--schedule", "ann")).out;
    expect(await change("pause")).toBe('paused schedule "ann"\n');
    expect((await run("schedules", "digests", "ann")).out).toMatch(
      /^times +0 0 1 1 \* \(Asia\/Tokyo\)\npaused +yes\n.*^data +\{"to":"ann"\}\n$/ms,
    );
    expect((await jobs.status())?.isPaused).toBe(false);
    expect(await json("resume", "digests", "--schedule", "ann")).toEqual({ paused: false });
    expect(await json("schedules", "digests", "ann")).toEqual({
      ...{ id: "ann", cron: yearly, timezone: "Asia/Tokyo", missed: "skip", graceMs: 60_000 },
      ...{ data: { to: "ann" }, group: "g", priority: 0, paused: false, nextAt: time },
      ...{ lastAt: null, lastJobId: null, missedAt: null },
    });
    expect(await change("remove")).toBe('removed schedule "ann"\n');
    expect((await run("schedules", "digests")).out).toContain("has no stored schedules");
  });

  it("are named by their jobs, as deadlines and the rate of groups are", async () => {
    const jobs = queue(engine.client(), "tenants");
    await jobs.configure({ group: { rate: { max: 1, perMs: 3_600_000 } } });
    await jobs.schedule("tick", "* * * * * *", null, { group: "g" });
    const ran = Promise.withResolvers<string>();
    await using _ = jobs.work(({ id }) => ran.resolve(id));
    const id = await ran.promise;
    await jobs.pauseSchedule("tick");
    await jobs.result(id);
    await jobs.add(null, { id: "held", group: "g", deadline: new Date("2099-01-01T00:00:00Z") });
    expect((await run("show", "tenants", id)).out).toMatch(/^schedule +tick, for \d{4}-.*Z$/m);
    expect((await json("show", "tenants", id)).schedule).toEqual({ id: "tick", at: time });
    expect((await run("schedules", "tenants", "tick")).out).toMatch(/^last job +\w+, for \d{4}-/m);
    expect((await run("show", "tenants", "held")).out).toMatch(/^deadline +2099-01-01T00:00:00Z$/m);
    expect((await json("show", "tenants", "held")).deadline).toBe("2099-01-01T00:00:00Z");
    expect((await run("show", "tenants")).out).toMatch(
      /^to fix it +wait, or change the limit.*^limits .* 1 job per 1 h in a group/ms,
    );
  });
});

describe("an incident", () => {
  it("is found by its group or its data, and repaired without ending a planned delay", async () => {
    const jobs = queue<string>(engine.client(), "incident", {
      defaults: { backoff: { fixedMs: 3_600_000 } },
    });
    await jobs.add("later", { id: "planned", delayMs: 3_600_000 });
    await jobs.addMany(["down", TRICKY].map((data) => ({ data })));
    await jobs.addMany(
      ["down", "down", TRICKY].map((data, at) => ({ id: `j${at}`, data, attempts: 1 })),
    );
    const worker = jobs.work(
      (job) => job.step(job.data, () => Promise.reject(new Error(job.data))),
      { onError: () => undefined },
    );
    await expect(jobs.result("j2")).rejects.toThrow();
    await worker.close();
    const { out } = await run("failures", "incident");
    const [, key = ""] = /^(f-\w+) +2 +1 .* down +Error: down$/m.exec(out) ?? [];
    const [listed, one] = [await run("show", "incident"), await run("show", "incident", "j2")];
    expect(listed.out).toMatch(/WORKERS +BACKING OFF\n.* 0 +2\n/);
    expect(listed.out).toMatch(/^j0 .* down \(attempt 1\) +Error: down/m);
    expect(one.out).toMatch(/^failed step <b>.*, after 1 attempt$/m);
    expect(out + listed.out + one.out).not.toMatch(/(?!\n)[\p{Cc}\p{Cf}]|^\\u001b/mu);
    expect((await run("failures", "incident", "--limit", "1")).err).toContain(" of 6 failed and");
    expect((await json("show", "incident", "--only", "planned")).jobs).toMatchObject([
      { id: "planned" },
    ]);
    expect((await json("show", "incident", "--failure", key)).jobs).toHaveLength(3);
    const { next } = await json("search", "incident", "DOWN", "--limit", "1");
    expect((await run("search", "incident", "DOWN", "--after", next)).out).toContain(
      "found 2 jobs; searched 6 of 6",
    );
    for (const wrong of [
      ["--all", "--failure", ""],
      ["planned", "--only", "backoff"],
    ])
      expect((await run("run", "incident", ...wrong)).code).not.toBe(0);
    expect(await json("retry", "incident", "--failure", key)).toEqual({ retried: 2 });
    expect(await json("run", "incident", "--failure", key)).toEqual({ started: 1 });
    expect(await json("run", "incident", "--all", "--only", "backoff")).toEqual({ started: 1 });
  });

  it("shows the step that is taking long", async () => {
    const client = engine.client();
    const { keys } = new QueueStore(client, "slow");
    await using _ = await troubledQueue(client, "slow");
    // This is what the worker would store after five seconds.
    const token = (await client.range(keys.active("running"))).entries[0]!.createRevision;
    const steps = [{ name: "up\nload", startedAt: 0, attempt: 2 }];
    await client.put(keys.runningSteps("running"), JSON.stringify({ token, steps }));
    const step = String.raw`step "up\nload" (attempt 2, since 1970-01-01T00:00:00Z)`;
    expect((await run("show", "slow", "running")).out).toContain(`running     ${step}`);
    const { out } = await run("show", "slow");
    expect(out).toContain(`It is running ${step}.`);
    expect(out).toMatch(/^longest run job "running" since .*, in step "up\\nload" since 1970/m);
  });
});

describe("queue output", () => {
  it("prints what is stored, or follows the job to its end", async () => {
    const jobs = queue(engine.client(), "talking");
    await jobs.add(null, { id: "a", backoff: { fixedMs: 1 } });
    expect(await run("output", "talking", "a")).toMatchObject({ code: 0, out: "" });
    const { io, result } = capture();
    // The job ends only after the command has printed something.
    const flushed = async () => void (await jobs.send("a", "seen"));
    const followed = runCli(["queue", "output", "talking", "a", "-f", "--data-dir", folder], {
      ...io,
      flushed,
    });
    await using _ = jobs.work(
      async (job) => {
        await job.step("say", () => {
          job.emit(job.attempt === 1 ? TRICKY : { n: 1 });
          if (job.attempt === 1) throw new Error("again");
        });
        await job.waitFor("seen");
        job.emit(Buffer.from("bye"));
      },
      { onError: () => undefined },
    );
    expect(await followed).toBe(0);
    expect(
      result()
        .out.replaceAll(/^\d\S+ +/gm, "")
        .split("\n"),
    ).toEqual([
      String.raw`say  <b>"\\\n\u001b[2J\u202e`,
      '-- step "say" has started over',
      'say  {"n":1}',
      "-  bye",
      "",
    ]);
    const { cursor } = JSON.parse(
      (await run("output", "talking", "a", "--json")).out.split("\n")[2]!,
    );
    expect(await json("output", "talking", "a", "--after", cursor)).toMatchObject({
      value: Buffer.from("bye").toJSON(),
      at: time,
    });
    expect((await run("output", "talking", "missing")).code).toBe(3);
  });
});
