import { expect, it, vi } from "vitest";
import { sleep } from "../../src/base/timing/sleep.ts";
import { withQueue } from "./queue-bed.ts";

it.each([
  { outageMs: 45_000, options: {}, outcome: "done" },
  { outageMs: 45_000, options: { timeoutMs: 20_000 }, outcome: "WAIT_TIMEOUT" },
  { outageMs: 200_000, options: {}, outcome: "CONNECTION_TIMEOUT" },
])(
  "ends a result that is asked for in an outage of $outageMs ms with $outcome",
  ({ outageMs, options, outcome }) =>
    withQueue(async (bed) => {
      const { id } = await bed.jobs.add(null);
      const node = await bed.cluster.crash("leader");
      const result = bed.jobs.result(id, options).catch(({ code }) => code);
      await bed.cluster.advance(outageMs);
      await bed.cluster.restart(node);
      await using _ = bed.work(() => "done");
      expect(await result).toBe(outcome);
    })(),
);

it(
  "does not warn when a closing worker gives up its last trim",
  withQueue(async (bed) => {
    using warn = vi.spyOn(process, "emitWarning");
    await bed.jobs.configure({ keep: { failed: { count: 1 } } });
    const worker = bed.work(() => Promise.reject(new Error("planned")));
    for (const data of [1, 2]) {
      await bed.cluster.advance(5_000);
      await bed.jobs.add(data, { attempts: 1 });
    }
    await bed.cluster.advance(200);
    const range = worker.client.range.bind(worker.client);
    vi.spyOn(worker.client, "range").mockImplementation(async (...args) => {
      await sleep(bed.cluster.clock, 1_000);
      return await range(...args);
    });
    await worker.close();
    await bed.cluster.advance(10_000);
    expect((await bed.jobs.counts()).failed).toBe(2);
    expect(warn.mock.calls).toEqual([]);
  }),
);
