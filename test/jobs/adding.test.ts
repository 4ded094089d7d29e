import { AsyncLocalStorage } from "node:async_hooks";
import { describe, expect, it, onTestFinished } from "vitest";
import { transact } from "../../src/coordination/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { type AddOptions, queue } from "../../src/jobs/index.ts";
import { numbers, withQueue } from "./queue-bed.ts";

const circular: Record<string, unknown> = {};
circular.self = circular;

describe("Queue.add", () => {
  it(
    "refuses bad input with its cause, and stores nothing",
    withQueue(async (bed) => {
      const cases: [data: unknown, options: object, message: RegExp][] = [
        [undefined, {}, /data cannot be stored as JSON: it is undefined/],
        [{ n: 1n }, {}, /"n" is a bigint/],
        [{ n: Number.NaN }, {}, /"n" is NaN/],
        [new Map(), {}, /of type Map/],
        [circular, {}, /circular/],
        ["x".repeat(1_048_576), {}, /1048578 bytes of JSON; the limit is 1048576/],
        [1, { delayMs: "5" }, /delayMs must be a number of milliseconds.*got.*5/],
        [1, { delayMs: Number.NaN }, /delayMs must be/],
        [1, { delayMs: -1 }, /delayMs must be/],
        [1, { delayMs: 1, runAt: 1 }, /either delayMs or runAt/],
        [1, { runAt: new Date("soon") }, /runAt must be a valid Date/],
        [1, { priority: 0.5 }, /priority must be an integer/],
        [1, { attempts: 0 }, /attempts must be an integer from 1/],
        [1, { id: "" }, /id must be a string of 1 to 400 bytes/],
        [1, { id: 7 }, /id must be a string/],
        [1, { group: "\ud800" }, /group must be .* valid Unicode/],
        [1, { backoff: 5 }, /backoff must be an object/],
        [1, { uniqueForMs: 5 }, /uniqueForMs needs an id/],
      ];
      for (const [data, options, message] of cases) {
        const refusal = { code: "INVALID_REQUEST", message: expect.stringMatching(message) };
        await expect(bed.jobs.add(data, options as AddOptions)).rejects.toMatchObject(refusal);
        const many = bed.jobs.addMany([{ data: 1 }, { data, ...options }]);
        await expect(many).rejects.toMatchObject(refusal);
      }
      expect(await bed.keys()).toEqual([]);
    }),
  );

  it(
    "applies the queue's check to new and to stored data",
    withQueue(async (bed) => {
      const check = (value: unknown) => {
        if (typeof value !== "number") throw new Error("not a number");
        return value;
      };
      const strict = queue(bed.client, "q", { check });
      await expect(strict.add("x" as never)).rejects.toThrow(
        /fails the queue's check: not a number/,
      );
      const { id } = await bed.jobs.add("x");
      strict.work(() => "ran", { onError: () => undefined });
      await expect(strict.result(id)).rejects.toThrow(/data is invalid: not a number/);
      expect(await strict.get(id)).toMatchObject({ state: "failed", attempts: 1 });
    }),
  );

  it(
    "adds an id once, also from racing processes, until uniqueForMs has passed",
    withQueue(async (bed) => {
      const options = { id: "a/b", uniqueForMs: 5_000 };
      const racing = numbers(4).map((n) => queue(bed.cluster.client(), "q").add(n, options));
      const results = await Promise.all([
        ...racing,
        bed.jobs.add(4, options),
        bed.jobs.add(5, options),
      ]);
      expect(results.filter(({ added }) => added)).toEqual([{ id: "a/b", added: true }]);
      bed.work(() => undefined);
      await bed.drained();
      expect(await bed.jobs.remove("a/b")).toBe(true);
      expect(await bed.jobs.add(6, options)).toMatchObject({ added: false });
      await bed.cluster.advance(6_000);
      expect(await bed.jobs.add(7, options)).toMatchObject({ added: true });
    }),
  );

  it(
    "refuses what exceeds jobsMax, but not the calls beside it",
    withQueue(async ({ jobs }) => {
      await jobs.configure({ jobsMax: 2_000 });
      const many = (count: number) => jobs.addMany(numbers(count).map((data) => ({ data })));
      await expect(many(2_001)).rejects.toMatchObject({
        code: "RATE_LIMITED",
        outcome: "rejected",
      });
      await many(1_997);
      const settled = await Promise.allSettled([
        jobs.add(1, { id: "x" }),
        many(3),
        many(2),
        jobs.add(1),
      ]);
      expect(settled.map(({ status }) => status[0])).toEqual(["f", "r", "f", "r"]);
      expect(await jobs.add(1, { id: "x" })).toEqual({ id: "x", added: false });
      await expect(jobs.add(1)).rejects.toThrow(/has 2000 unfinished jobs.*jobsMax = 2000/);
    }),
  );

  it(
    "commits with a transaction, or not at all",
    withQueue(async (bed) => {
      const order = (fails: boolean) =>
        transact(bed.client, async (tx) => {
          tx.put("order", "paid");
          await bed.jobs.add(1, { tx, group: "g", id: "one" });
          expect(await bed.jobs.add(1, { tx, id: "one" })).toMatchObject({ added: false });
          await queue(bed.client, "q").add(2, { tx, group: "g" });
          if (fails) throw new Error("no stock");
        });
      await expect(order(true)).rejects.toThrow("no stock");
      expect(await bed.keys()).toEqual([]);
      await order(false);
      const job = await bed.client.range("_coordination/jobs/q/job/one");
      const paid = await bed.client.range("order");
      expect(job.entries[0]!.modRevision).toBe(paid.entries[0]!.modRevision);
      expect(await bed.jobs.counts()).toMatchObject({ waiting: 2 });
    }),
  );

  it(
    "commits an add that the transaction did not await",
    withQueue(async (bed) => {
      await transact(bed.client, (tx) => void bed.jobs.add(1, { tx }));
      expect(await bed.jobs.counts()).toMatchObject({ waiting: 1 });
    }),
  );

  it(
    "orders jobs as they were added, whichever process added them",
    withQueue(async (bed) => {
      const adders = numbers(3).map(() => queue(bed.cluster.client(), "q"));
      for (const n of numbers(9)) await adders[(n * 2) % 3]!.add(n);
      await Promise.all(numbers(20).map((n) => bed.jobs.add(9 + n)));
      const seen: unknown[] = [];
      for (let after: string | undefined, more = true; more; more = after !== undefined) {
        const page = await bed.jobs.list("waiting", { limit: 7, ...(after && { after }) });
        seen.push(...page.jobs.map(({ data }) => data));
        after = page.next;
      }
      expect(seen).toEqual(numbers(29));
    }),
  );

  it("carries the OpenTelemetry context to the handler", async () => {
    const registry = Symbol.for("opentelemetry.js.api.1");
    const storage = new AsyncLocalStorage<string>();
    type Carrier = Record<string, string>;
    Reflect.set(globalThis, registry, {
      context: { active: () => storage.getStore() ?? "root", with: storage.run.bind(storage) },
      propagation: {
        inject: (span: string, carrier: Carrier, { set }: { set(...args: unknown[]): void }) => {
          if (span !== "root") set(carrier, "traceparent", span);
        },
        extract: (_: string, carrier: Carrier) => carrier.traceparent,
      },
    });
    onTestFinished(() => void Reflect.deleteProperty(globalThis, registry));
    await using engine = await EmbeddedEngine.startInMemory();
    const jobs = queue(engine.client(), "q");
    jobs.work(() => storage.getStore());
    const traced = await storage.run("request-7", () => jobs.add(1));
    const plain = await jobs.add(2);
    expect([await jobs.result(traced.id), await jobs.result(plain.id)]).toEqual([
      "request-7",
      "root",
    ]);
  });
});
