import { describe, expect, it } from "vitest";
import { withWarnings } from "./queue-bed.ts";

const key = "_coordination/jobs/q/live/worker/old";
const advice = expect.stringMatching(
  /older than 0.6.0.* stop that worker, or upgrade through 0.6.0/,
);

describe("beside a worker older than 0.6.0, a worker", () => {
  it.each([
    { release: "0.3.0", card: "" },
    { release: "0.4.0", card: '{"slots":1}' },
    { release: "0.5.0", card: '{"slots":1,"readsJournals":true}' },
  ])("takes no job until that of $release has left", ({ card }) =>
    withWarnings(async (bed, warnings) => {
      await bed.client.put(key, card);
      await bed.jobs.add(null);
      const worker = bed.work(() => undefined);
      await bed.cluster.advance(20_000);
      expect([worker.stats.claimed, warnings]).toEqual([0, [advice]]);
      await bed.client.delete(key);
      await bed.drained();
      expect(worker.stats.completed).toBe(1);
    })(),
  );

  it(
    "that has begun reports the old one, and keeps working",
    withWarnings(async (bed, warnings) => {
      const worker = bed.work(() => undefined);
      await bed.cluster.advance(1_000);
      await bed.client.put(key, '{"slots":1}');
      await bed.jobs.add(null);
      await bed.drained();
      expect([worker.stats.completed, warnings]).toEqual([1, [advice]]);
    }),
  );
});

it(
  "a worker keeps the marks by which 0.6.0 tells it from an old one",
  withWarnings(async (bed) => {
    await bed.jobs.add(null, { id: "a" });
    const worker = bed.work(() => new Promise(() => undefined));
    await bed.cluster.until(() => worker.stats.claimed === 1);
    const read = async (prefix: string) => {
      const { entries } = await bed.client.range({ prefix: `_coordination/jobs/q/${prefix}` });
      return entries.map(({ value }) => JSON.parse(Buffer.from(value).toString()));
    };
    expect(await read("live/worker/")).toMatchObject([{ readsJournals: true, undoes: true }]);
    expect(await read("open/active/")).toMatchObject([{ knows: 2 }]);
  }),
);
