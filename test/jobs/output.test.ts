import { describe, expect, it } from "vitest";
import type { JobHandler, JobOptions, WorkOptions } from "../../src/jobs/index.ts";
import { fillStore, gate, testQueue } from "./engine-bed.ts";
import { eventsOf, linesOf, shownOf } from "./output-bed.ts";
import { forever, numbers, withQueue } from "./queue-bed.ts";

const backoff = { fixedMs: 1 };
/** Calls `callback` where no async stack trace leads to its caller, as an event emitter does. */
const later = (callback: () => void) =>
  new Promise((resolve) => setImmediate(() => resolve(callback())));

async function run(
  handler: JobHandler<unknown, unknown>,
  options: {
    job?: JobOptions;
    work?: WorkOptions<unknown>;
    engine?: Parameters<typeof testQueue>[0];
  } = {},
) {
  const bed = await testQueue(options.engine);
  const { id } = await bed.jobs.add(null, { backoff, ...options.job });
  bed.jobs.work(handler, { onError: bed.onError, ...options.work });
  const events = await eventsOf(bed.jobs, id);
  return { ...bed, id, events, lines: linesOf(events) };
}

describe("the output of a job", () => {
  it("resumes after any cursor, and is removed with the job", async () => {
    const { jobs, id, events, lines, keys } = await run(async (job) => {
      job.emit("a");
      job.emit(undefined);
      await job.step('"b"/', () => job.emit("é\n"));
    });
    expect(lines).toEqual([":a", ":null", '"b"/:é\n']);
    for (const [at, { cursor }] of events.entries())
      expect(await eventsOf(jobs, id, { after: cursor })).toEqual(events.slice(at + 1));
    expect(() => jobs.output(id, { after: "3" })).toThrow("cursor");
    await jobs.remove(id);
    expect(await keys()).toEqual([]);
    await expect(eventsOf(jobs, id)).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
    await jobs.add(null, { id });
    expect(linesOf(await eventsOf(jobs, id, { after: events.at(-1)!.cursor }))).toEqual(lines);
  });

  it("is read while the job runs, and does not end quietly if another job takes its id", async () => {
    const { jobs, until } = await testQueue();
    const read = gate();
    jobs.work(async (job) => {
      job.emit("a");
      await read.opened;
      await job.waitFor("never");
    });
    await jobs.add(null, { id: "x" });
    const reader = jobs.output("x");
    expect((await reader.next()).value).toMatchObject({ value: "a" });
    expect(linesOf(await eventsOf(jobs, "x", { follow: false }))).toEqual([":a"]);
    read.open();
    await until("x", "delayed");
    await jobs.cancel("x");
    await jobs.add(null, { id: "x" });
    await expect(reader.next()).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
  });

  it.each([false, true])(
    "is not repeated by a replay, with checkReplay %s",
    async (checkReplay) => {
      let runs = 0;
      const { lines } = await run(
        async (job) => {
          job.emit(`run ${++runs}`);
          await job.step("a", ({ attempt }) => {
            if (attempt < 3) job.emit(attempt);
            if (attempt < 3) throw new Error("no");
          });
          job.emit("between");
          await job.step("b", () => job.emit("b"));
          job.emit(`end ${job.attempt}`);
          if (job.attempt < 4) throw new Error("no");
        },
        { work: { checkReplay } },
      );
      expect(lines.join(" ")).toBe(
        ":run 1 a:1 a:(restart) a:2 a:(restart) :between b:b :end 3 :(restart) :end 4",
      );
    },
  );

  it("has a restart even if the step's next attempt emits nothing", async () => {
    const { lines } = await run((job) =>
      job.step("a", () => job.attempt > 1 || Promise.reject(job.emit(1))),
    );
    expect(lines).toEqual(["a:1", "a:(restart)"]);
  });

  it("starts over from the step that retry names", async () => {
    let round = 1;
    const { jobs, id } = await run(
      async (job) => {
        for (const name of ["a", "b"]) {
          await job.step(name, () => job.emit(round));
          if (name === "a" || round === 1) job.emit(name + round);
        }
        await job.sleep("nap", 0);
        job.emit(`woke ${round}`);
        await job.step("c", () => (round === 1 ? Promise.reject(new Error("no")) : 0));
      },
      { job: { attempts: 1 } },
    );
    round = 2;
    await jobs.retry(id, { fromStep: "b" });
    expect(shownOf(await eventsOf(jobs, id))).toEqual(["a:1", ":a1", "b:2", ":woke 2"]);
  });

  it("replaces the values that followed a signal which retry has forgotten", async () => {
    const { jobs, id } = await run(
      async (job) => {
        job.emit(await job.waitFor("go", { timeoutMs: 0 }));
        await job.step("c", () => Promise.reject(new Error("no")));
      },
      { job: { attempts: 1 } },
    );
    await jobs.pause();
    await jobs.retry(id, { fromStep: "go" });
    await jobs.send(id, "go", "yes");
    await jobs.resume();
    expect(shownOf(await eventsOf(jobs, id))).toEqual([":yes"]);
  });

  it("finds the step of a callback, and warns if it cannot", async () => {
    const { lines, warnings } = await run(async (job) => {
      await job.step("outer", () => job.step("inner", () => later(() => job.emit(1))));
      const [done, asked] = [gate(), gate()];
      const foreign = asked.opened.then(() => later(() => job.emit("foreign")));
      const slow = job.step("slow", () => done.opened);
      const quick = job.step("quick", async ({ emit }) => {
        await later(() => emit(2));
        job.emit(3);
        await later(() => job.emit(4));
        asked.open();
        await foreign;
      });
      void quick.then(() => job.emit(5));
      await quick;
      await later(() => undefined);
      job.emit(6);
      done.open();
      await slow;
    });
    expect(lines).toEqual(["inner:1", "quick:2", "quick:3", "quick:4", ":foreign", ":5", ":6"]);
    expect(warnings).toEqual([expect.stringContaining("use the step's own function")]);
  });

  it(
    "ignores an attempt of a step that has timed out",
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(null, { backoff });
      bed.work((job) =>
        job.step(
          "a",
          async ({ attempt }) => {
            job.emit(attempt);
            await bed.cluster.advance(attempt === 1 ? 1_400 : 900);
            job.emit(attempt);
            await new Promise((resolve) => queueMicrotask(() => resolve(job.emit(attempt))));
          },
          { attempts: 2, timeoutMs: 1_000 },
        ),
      );
      expect(linesOf(await eventsOf(bed.jobs, id))).toEqual([
        "a:1",
        "a:(restart)",
        "a:2",
        "a:2",
        "a:2",
      ]);
    }),
  );

  it.each(["returns", "throws"])("is stored before the outcome of a step that %s", (how) =>
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(null);
      const stored = gate<string[]>();
      bed.work(async (job) => {
        await Promise.allSettled([
          job.step("a", async () => {
            job.emit(1);
            for await (const _ of bed.jobs.output(id)) break;
            job.emit(2);
            if (how === "throws") throw new Error("no");
          }),
        ]);
        await job.step("b", async () => stored.open(await bed.keys()));
      });
      expect((await stored.opened).filter((key) => key.includes("_output"))).toHaveLength(2);
    })(),
  );

  it(
    "takes at most 20 writes per second",
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(null);
      bed.work(async (job) => {
        for (const at of numbers(200)) await bed.cluster.advance(5).then(() => job.emit(at));
      });
      expect(await eventsOf(bed.jobs, id)).toHaveLength(200);
      expect(
        (await bed.keys()).filter((key) => key.includes("_output")).length,
      ).toBeLessThanOrEqual(22);
    }),
  );

  it.each([45_000, 200_000])("waits up to a minute in an outage of %i ms", (outageMs) =>
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(null);
      await using _ = bed.work(async (job) => {
        job.emit(1);
        await job.waitFor("go");
        job.emit(2);
      });
      const reader = bed.jobs.output(id);
      await reader.next();
      await bed.jobs.send(id, "go");
      await bed.drained();
      const node = await bed.cluster.crash("leader");
      const next = reader.next().then(
        ({ value }) => value.value,
        ({ code }) => code,
      );
      await bed.cluster.advance(outageMs);
      await bed.cluster.restart(node);
      expect(await next).toBe(outageMs < 60_000 ? 2 : "CONNECTION_TIMEOUT");
      await reader.return!();
    })(),
  );

  it("is not mistaken for stored steps", async () => {
    const { jobs, until, onError } = await testQueue();
    jobs.work((job) => Promise.reject(job.emit("a")), { onError });
    const options = { dedupe: "k", backoff: { fixedMs: 3_600_000 } };
    const ids = await jobs.addMany([
      { data: 1, ...options },
      { data: 2, ...options, dedupe: "l" },
    ]);
    for (const { id } of ids) await until(id, "delayed");
    await jobs.pause();
    expect(await jobs.add(3, options)).toMatchObject({ added: false });
    await jobs.cancel(ids[1]!.id, { graceful: true });
    expect(await jobs.get(ids[1]!.id)).toBeUndefined();
  });

  it(
    "keeps the last values of a job that times out",
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(null, { attempts: 1, timeoutMs: 1 });
      bed.work((job) => {
        job.signal.addEventListener("abort", () => job.emit("aborted"));
        return forever();
      });
      expect(linesOf(await eventsOf(bed.jobs, id))).toEqual([":aborted"]);
    }),
  );
});

describe("the limits of output", () => {
  it.each([
    { name: "text that fills a pipe", text: "1\n".repeat(32_768) },
    { name: "escaped characters", text: "\u0001".repeat(11_000) },
    { name: "surrogate pairs", text: `x${"😀".repeat(40_000)}` },
  ])("split $name into whole characters", async ({ text }) => {
    const { events, warnings } = await run((job) => job.step("a", ({ emit }) => emit(text)));
    const values = events.map((event) => event.value);
    expect(values.length).toBeGreaterThan(1);
    expect(values.map((value) => Buffer.from(value).toString()).join("")).toBe(text);
    for (const value of values)
      expect(Buffer.byteLength(JSON.stringify(value))).toBeLessThanOrEqual(65_536);
    expect(warnings).toEqual([]);
  });

  it("split bytes without loss, and store them once in spite of a replay", async () => {
    const bytes = Uint8Array.from(numbers(70_000), (at) => 255 - (at % 157));
    const { events } = await run(
      async (job) => {
        for (const value of [bytes, bytes.subarray(9, 20), bytes.buffer]) job.emit(value);
        await job.step("a", () => undefined);
      },
      { work: { checkReplay: true } },
    );
    expect(Buffer.concat(events.map(({ value }) => Buffer.from(value)))).toEqual(
      Buffer.concat([bytes, bytes.subarray(9, 20), bytes]),
    );
    for (const { value } of events) expect(JSON.stringify(value).length).toBeLessThan(65_536);
  });

  it("leave a value whole if it fits", async () => {
    const values = ["x".repeat(65_534), Buffer.alloc(32_000), Buffer.alloc(0), ""];
    const { events } = await run((job) => values.forEach(job.emit));
    expect(events.map(({ value }) => value)).toEqual(JSON.parse(JSON.stringify(values)));
  });

  it("drop a value that cannot be stored, even in a callback, and warn once", async () => {
    const values = ["a", { large: "x".repeat(65_536) }, "b", 1n, new Map(), "c"];
    const { lines, warnings, failures } = await run((job) =>
      job.step("s", ({ emit }) => later(() => values.forEach(emit))),
    );
    expect(lines).toEqual(["s:a", "s:(refused)", "s:b", "s:(refused)", "s:c"]);
    expect(warnings).toEqual([expect.stringMatching(/dropped a value.*the limit is 65536/)]);
    expect(failures).toEqual([]);
  });

  it("drop what exceeds 16 MiB in all attempts", async () => {
    const { events, warnings, jobs, id } = await run((job) => {
      for (const _ of numbers(150)) job.emit("x".repeat(65_000));
      if (job.attempt < 3) throw new Error("no");
    });
    expect(events.filter(({ kind }) => kind === "value")).toHaveLength(257);
    expect(events.filter(({ kind }) => kind === "dropped")).toEqual([
      { ...events.at(-1), reason: "limit" },
    ]);
    expect(warnings).toEqual([expect.stringContaining("has reached 16777216 bytes")]);
    expect((await jobs.get(id))?.state).toBe("completed");
    expect(await eventsOf(jobs, id)).toHaveLength(events.length);
  });

  it("are reported if replayed values reach them", async () => {
    const { lines } = await run(async (job) => {
      for (const _ of numbers(300)) job.emit(job.attempt === 1 ? "" : "x".repeat(65_000));
      await job.step("a", () =>
        job.attempt === 1 ? Promise.reject(new Error("no")) : job.emit(1),
      );
    });
    expect(lines.slice(300)).toEqual([":(limit)"]);
  });

  it("follow a store with small values", async () => {
    const values = numbers(20).map((at) => `${at}`.repeat(at === 9 ? 5_000 : 400));
    const { lines } = await run((job) => values.forEach(job.emit), {
      engine: { valueBytesMax: 4_096 },
    });
    expect(lines).toEqual(values.map((value, at) => (at === 9 ? ":(refused)" : `:${value}`)));
  });

  it("let a job finish in a full store", async () => {
    const { jobs, client, warnings } = await testQueue({ storeBytesMax: 4_000_000 });
    const { id } = await jobs.add(null);
    await fillStore(client);
    jobs.work((job) =>
      job.step("a", () => numbers(9).map(() => job.emit("x".repeat(60_000))).length),
    );
    expect(linesOf(await eventsOf(jobs, id))).toEqual(["a:(refused)"]);
    expect(await jobs.result(id)).toBe(9);
    expect(warnings).toContainEqual(expect.stringContaining("dropped, because the store is full"));
  });
});
