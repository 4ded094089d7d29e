// @group processes quick
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { Clock } from "../../src/base/ports/clock.ts";
import { systemClock } from "../../src/client/api/system-clock.ts";
import { outagesOf } from "../../src/coordination/internal/part-health.ts";
import {
  JobFailedError,
  PermanentFailure,
  queue,
  StepFailedError,
  type WorkOptions,
} from "../../src/jobs/index.ts";
import { QueueStore } from "../../src/jobs/store/queue-store.ts";
import { HOOK_MS_MAX } from "../../src/jobs/worker/hook-limit.ts";
import { IDLE_MS_MAX, IsolatedHandlers } from "../../src/jobs/worker/isolated/isolated-handlers.ts";
import { KILL_GRACE_MS, LOAD_MS_MAX } from "../../src/jobs/worker/isolated/runner.ts";
import { QueueWorker } from "../../src/jobs/worker/queue-worker.ts";
import { testEngine } from "./engine-bed.ts";
import { fileWith, handlerWith, isAlive, shipped } from "./isolated-bed.ts";

// Starting a runner takes most of the time, so each test makes several checks with one.

type Data = { readonly do: string; readonly [field: string]: unknown };
const often = { interval: 5 };

/** The all-in-one package's runner starts several times faster than the workspace's. */
const entry = fileURLToPath(new URL("../../lib/job-runner.cjs", import.meta.url));

/** Starts a worker on `file`. The timers of its pool fire only through `expire`. */
async function start(file: string, options: WorkOptions<Data> = {}) {
  const { client, warnings } = await testEngine();
  const jobs = queue<Data>(client, "q", { defaults: { attempts: 1 } });
  const timers = new Map<() => void, number>();
  const clock: Clock = {
    ...systemClock,
    setTimer(delayMs, callback) {
      timers.set(callback, delayMs);
      return { cancel: () => timers.delete(callback) };
    },
  };
  const errors = new Map<string, unknown>();
  const worker = new QueueWorker<Data>(new QueueStore(client, "q"), {
    options: { onError: (error, { id }) => errors.set(id, error), ...options },
    handlers: new IsolatedHandlers(file, options, { clock, entry }),
    check: undefined,
  });
  const add = async (...args: Parameters<typeof jobs.add>) => (await jobs.add(...args)).id;
  const errorOf = async (id: string) => {
    await expect.poll(() => errors.has(id), often).toBe(true);
    return errors.get(id) as Error;
  };
  return {
    ...{ client, warnings, jobs, worker, add, errorOf },
    run: async (data: Data) => await jobs.result(await add(data)),
    fail: async (data: Data) => await errorOf(await add(data)),
    async until(id: string, what: object) {
      await expect.poll(() => jobs.get(id), often).toMatchObject(what);
    },
    /** Ends the backoff after a failed load. */
    async reload() {
      const find = () => [...timers].find(([, ms]) => ms !== KILL_GRACE_MS && ms < IDLE_MS_MAX);
      await expect.poll(find, often).toBeDefined();
      const [callback] = find()!;
      timers.delete(callback);
      callback();
    },
    async expire(delayMs: number) {
      const find = () => [...timers].find(([, ms]) => ms === delayMs)?.[0];
      await expect.poll(find, often).toBeDefined();
      const callback = find()!;
      timers.delete(callback);
      callback();
    },
  };
}

const steps = `
  async flow(job) {
    const first = await job.step("count", () => where, {
      onComplete: async (tx) => tx.put("count", String(Number((await tx.getString("count")) ?? 0) + 1)),
    });
    const answer = await Promise.race([job.waitFor("go"), job.sleep("limit", 3_600_000)]);
    const doubled = await job.children("double", "other", [{ data: 1 }, { data: 2 }]);
    return { first, answer, doubled, attempt: job.attempt, hasToken: job.token > 0 };
  },
  nap: (job) => job.sleep("nap", 1_000),
  orphan: (job) => job.child("bad", "other", -1, { attempts: 1 }),
  permanent() {
    class Refused extends PermanentFailure { name = "Refused"; }
    const cause = Object.assign(new TypeError("inner"), { code: "E_INNER", socket: { end() {} } });
    throw Object.assign(new Refused("outer", { cause }), { code: 402 });
  },
  later() { throw new RetryLater(3_600_000); },
  unstorable: () => 1n,`;

const saga = `
  async saga(job) {
    const fail = ({ attempt }) => Promise.reject(new Error("attempt " + attempt));
    const { message } = await job.step("card", fail).catch((error) => error);
    const text = await job.receive("text");
    // The job pauses here, and its handler continues.
    const ask = () => job.step("ask", () => 1);
    await Promise.race([job.waitFor("never"), new Promise((done) => setTimeout(done, 50)).then(ask)]);
    const { name } = await job.step("long", ({ signal }) => {
      job.progress("long");
      return new Promise((done) => signal.addEventListener("abort", () => done()));
    }).catch((error) => error);
    await job.step("undo", () => Promise.reject(new Error([message, text, name].join())));
  },`;

const transactions = `
  conflict(job) {
    let calls = 0;
    job.onComplete(async (tx) => {
      const seen = await tx.getString("seen");
      tx.put("calls", String(++calls));
      if (seen === undefined) {
        writeFileSync(job.data.flag, "");
        while (existsSync(job.data.flag)) await tx.get("calls");
      }
    });
    job.onComplete(async (tx) => {
      const bytes = Uint8Array.of(65);
      tx.put("k/1", bytes);
      bytes[0] = 66;
      tx.delete("k/2");
      tx.deleteRange({ prefix: "k/3" });
      const all = await tx.scanPrefix("k/");
      const first = await tx.range({ prefix: "k/" }, { limit: 1 });
      tx.put("read", [...all.entries, ...first.entries].map(({ value }) => Buffer.from(value)).join());
    });
  },
  async record(job) {
    const validate = async (value) => ({ value: { ...value, isChecked: true } });
    const engine = await EmbeddedEngine.startInMemory();
    const users = records(engine.client(), "users/", { schema: { "~standard": { version: 1, validate } } });
    const other = queue(engine.client(), "other");
    await engine.close();
    job.onComplete((tx) => job.data.adds ? other.add(1, { tx }) : void users.in(tx).put("ann", {}));
  },
  refused(job) {
    job.onComplete(async (tx) => {
      tx.put("bad", "", { ttlMs: "soon" });
      await tx.get("bad").catch(() => undefined);
    });
  },
  hang(job) { job.onComplete(() => { writeFileSync(job.data.flag, ""); for (;;); }); },`;
const imports = `
  import { existsSync, writeFileSync } from "node:fs";
  import { EmbeddedEngine } from ${shipped("index")};
  import { records } from ${shipped("coordination")};`;

const endings = `
  spin(job) { for (let at = 0; ; at++) job.progress({ where, isLate: at > 1_000 }); },
  listen(job) {
    job.progress("listening");
    return new Promise((resolve) => job.signal.addEventListener("abort", () => {
      writeFileSync(job.data.flag, job.signal.reason.code);
      resolve();
    }));
  },
  crash: () => new Promise(() => setImmediate(() => {
    // Keep Node's own report out of the test's output.
    if (threadId === 0) closeSync(2);
    throw Object.assign(new Error("boom"), { code: "E" });
  })),`;

describe.each(["thread", "process"] as const)("a handler in a %s", (isolation) => {
  it("has steps, waits and children, keeps its errors, and is reused", async () => {
    const bed = await start(fileWith(handlerWith(steps)), { isolation });
    const { jobs, client } = bed;
    queue<number>(client, "other").work(
      ({ data }) => (data < 0 ? Promise.reject(new Error("negative")) : 2 * data),
      { onError: () => undefined },
    );
    const id = await bed.add({ do: "flow" });
    await bed.until(id, { state: "delayed" });
    const where = await bed.run({ do: "where" });
    expect(where).not.toBe(`${process.pid}/0`);
    await jobs.send(id, "go", "yes");
    const result = { first: where, answer: "yes", doubled: [2, 4], attempt: 1, hasToken: true };
    expect(await jobs.result(id)).toEqual(result);
    expect(await client.getString("count")).toBe("1");

    const refused = await bed.errorOf(await bed.add({ do: "permanent" }, { attempts: 5 }));
    expect(refused).toBeInstanceOf(PermanentFailure);
    expect(refused).toMatchObject({ name: "Refused", code: 402, cause: { code: "E_INNER" } });
    expect(refused.cause).toBeInstanceOf(TypeError);
    expect(refused.stack).toContain("handler.mjs");
    const orphan = await bed.add({ do: "orphan" }, { attempts: 5 });
    expect(await bed.errorOf(orphan)).toBeInstanceOf(JobFailedError);
    expect(await jobs.get(orphan)).toMatchObject({ state: "failed", attempts: 1 });
    expect(await bed.fail({ do: "unstorable" })).toBeInstanceOf(PermanentFailure);
    await bed.until(await bed.add({ do: "later" }), { state: "delayed", attempts: 0 });

    // By the real date, this sleep would end a year before the worker's now.
    vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 365 * 24 * 3_600_000 });
    onTestFinished(() => void vi.useRealTimers());
    const nap = await bed.add({ do: "nap" });
    await bed.until(nap, { state: "delayed" });
    expect(Number((await jobs.get(nap))!.runAt)).toBeGreaterThan(Date.now());
    expect(await bed.run({ do: "where" })).toBe(where);
    await bed.worker.close();
    if (isolation === "process") expect(isAlive(where)).toBe(false);
    expect(bed.warnings).toEqual([]);
  });

  it("retries steps, receives messages, outlives an early pause, and is canceled gracefully", async () => {
    const stepDefaults = { attempts: 2, backoff: { fixedMs: 5 } };
    const checkReplay = isolation === "thread";
    const bed = await start(fileWith(handlerWith(saga)), { isolation, stepDefaults, checkReplay });
    const id = await bed.add({ do: "saga" }, { attempts: 5 });
    await bed.jobs.post(id, "hello");
    await bed.until(id, { progress: "long" });
    await bed.jobs.cancel(id, { graceful: true });
    const error = await bed.errorOf(id);
    expect(error).toBeInstanceOf(StepFailedError);
    expect(error.message).toMatch(/^step "undo" .* attempt 2,hello,JobCanceledError$/);
    expect(await bed.jobs.get(id)).toMatchObject({ state: "failed", attempts: 1 });
  });

  it("is ended in a busy loop, and fails only its own attempt when it dies", async () => {
    const file = fileWith(
      `import { closeSync, writeFileSync } from "node:fs";${handlerWith(endings)}`,
    );
    const bed = await start(file, { isolation });
    const spinning = await bed.add({ do: "spin" });
    await bed.until(spinning, { progress: { isLate: true } });
    const { where } = (await bed.jobs.get(spinning))!.progress as { where: string };
    const crashing = await bed.add({ do: "crash" });
    await bed.jobs.cancel(spinning);
    await bed.expire(KILL_GRACE_MS);
    const crashed = await bed.errorOf(crashing);
    expect(crashed.message).toBe(`the handler's ${isolation} crashed: boom`);
    expect(crashed.cause).toMatchObject({ code: "E" });
    if (isolation === "process") expect(isAlive(where)).toBe(false);

    const listening = await bed.add({ do: "listen", flag: `${file}.flag` });
    await bed.until(listening, { progress: "listening" });
    await bed.jobs.cancel(listening);
    await expect.poll(() => readFileSync(`${file}.flag`, "utf8"), often).toBe("LOCK_LOST");
  });
});

describe("a handler file", () => {
  it("writes in the transaction that completes its job", async () => {
    const file = fileWith(imports + handlerWith(transactions));
    const flag = `${file}.flag`;
    const bed = await start(file);
    const { client } = bed;
    for (const key of ["k/2", "k/30", "k/4"]) await client.put(key, key);
    const id = await bed.add({ do: "conflict", flag });
    await expect.poll(() => existsSync(flag), often).toBe(true);
    await client.put("seen", "");
    rmSync(flag);
    await bed.jobs.result(id);
    expect(await client.getString("calls")).toBe("2");
    expect(await client.getString("read")).toBe("A,k/4,A");

    await bed.run({ do: "record" });
    expect(await client.getString("users/ann")).toBe('{"isChecked":true}');
    const adding = await bed.fail({ do: "record", adds: true });
    expect(adding.message).toMatch(/cannot pass its tx to a queue/);
    expect((await bed.fail({ do: "refused" })).message).toMatch(/ttlMs/);

    const hanging = await bed.add({ do: "hang", flag });
    await expect.poll(() => existsSync(flag), often).toBe(true);
    await bed.expire(HOOK_MS_MAX);
    await bed.expire(KILL_GRACE_MS);
    expect((await bed.errorOf(hanging)).message).toBe("onComplete did not finish in 30000 ms");
  });

  it("gets a new process after a timeout or an idle time, and none outlives the worker", async () => {
    const source = `exports.default = (job) => {
      process.send("ready");
      while (job.data.do === "spin") job.progress(process.pid);
      return process.pid;
    };`;
    const bed = await start(fileWith(source, "handler.cjs"), { isolation: "process" });
    const id = await bed.add({ do: "spin" }, { timeoutMs: 1 });
    const next = await bed.add({ do: "where" });
    expect(await bed.errorOf(id)).toMatchObject({ code: "WAIT_TIMEOUT" });
    // The old process keeps its slot until it has exited.
    expect(await bed.jobs.get(next)).toMatchObject({ state: "waiting" });
    await bed.expire(KILL_GRACE_MS);
    const idle = await bed.jobs.result(next);
    await bed.expire(IDLE_MS_MAX);
    await expect.poll(() => isAlive(idle), often).toBe(false);

    const last = await bed.add({ do: "spin" });
    await bed.until(last, { progress: expect.any(Number) });
    const { progress: pid } = (await bed.jobs.get(last))!;
    await Promise.all([bed.worker.close({ timeoutMs: 0 }), bed.expire(KILL_GRACE_MS)]);
    expect(isAlive(pid)).toBe(false);
    expect(await bed.jobs.get(last)).toMatchObject({ state: "waiting", attempts: 0 });
    expect(bed.warnings).toEqual([]);
  });

  it("is loaded again if it exits during its import, or is missing after it has worked", async () => {
    const file = fileWith("process.exit(7);");
    const bed = await start(file, { concurrency: 3 });
    const recovers = async (why: RegExp) => {
      const { claimed } = bed.worker.stats;
      const id = await bed.add({ do: "where" });
      await expect.poll(() => outagesOf(bed.client), often).toMatchObject([{ isStopped: false }]);
      expect(bed.warnings.splice(0)).toEqual([expect.stringMatching(why)]);
      await bed.until(id, { state: "waiting", attempts: 0 });
      writeFileSync(file, "export default () => 1;");
      await bed.reload();
      expect(await bed.jobs.result(id)).toBe(1);
      expect([outagesOf(bed.client), bed.worker.stats.claimed]).toEqual([[], claimed + 2]);
    };
    await recovers(/keeps trying: .* exited with code 7/);
    await bed.expire(IDLE_MS_MAX);
    rmSync(file);
    await recovers(/keeps trying: .* Cannot find module/);
  });

  it("stops the worker and keeps the jobs if it exports no function", async () => {
    const { client, warnings } = await testEngine();
    const jobs = queue(client, "q");
    const added = await jobs.addMany([{ data: 1 }, { data: 2 }]);
    const error = await jobs.work(pathToFileURL(fileWith("export const a = 1;"))).closed;
    expect(error).toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringMatching(/is not a function/),
    });
    expect(warnings).toEqual([expect.stringMatching(/has stopped: .* cannot be loaded/)]);
    expect(outagesOf(client)).toEqual([{ area: "jobs", name: "q", isStopped: true, error }]);
    for (const { id } of added)
      expect(await jobs.get(id)).toMatchObject({ state: "waiting", attempts: 0 });
  });

  it("hands its job back if its import never ends, which does not count for a timeout", async () => {
    const source = 'require("node:fs").writeFileSync(__filename + ".flag", ""); for (;;);';
    const file = fileWith(source, "handler.cjs");
    const bed = await start(file);
    const id = await bed.add({ do: "where" }, { timeoutMs: 1 });
    await expect.poll(() => existsSync(`${file}.flag`), often).toBe(true);
    await bed.expire(LOAD_MS_MAX);
    await bed.expire(KILL_GRACE_MS);
    await bed.until(id, { state: "waiting", attempts: 0 });
    expect(bed.warnings).toEqual([expect.stringMatching(/keeps trying: .* import did not finish/)]);
  });

  it("is required for isolation, and must be a file", async () => {
    const jobs = queue((await testEngine()).client, "q");
    expect(() => jobs.work(() => 1, { isolation: "thread" })).toThrow(/if isolation is set/);
    expect(() => jobs.work(new URL("data:,"))).toThrow(/path or file: URL/);
  });
});

it("gives a handler file its listed classes, its earned attempts, and a timeout for a busy step", async () => {
  const jobs = queue((await testEngine()).client, "q");
  const file = fileWith(`
    class Declined extends Error {}
    export const errors = [Declined];
    export default async (job) => {
      if (job.attempt === 1) throw new Error("once");
      await job.step("progress", () => 1);
      const limit = job.attemptsMax;
      const causeOf = (name, work) => job.step(name, work, { attempts: 1, timeoutMs: 300 }).catch(({ cause }) => cause);
      const card = await causeOf("card", () => Promise.reject(new Declined()));
      const busy = await causeOf("busy", () => { for (;;); });
      return [limit, card instanceof Declined, busy.code];
    };`);
  jobs.work(file, { onError: () => undefined });
  const { id } = await jobs.add(null, { attempts: 3, backoff: { fixedMs: 0 } });
  expect(await jobs.result(id)).toEqual([4, true, "WAIT_TIMEOUT"]);
  expect(() => jobs.work(file, { errors: [] })).toThrow("a file exports its errors");
});
