import { join } from "node:path";
import { type Expiry, withNode } from "../coordination/node-requests.js";
import type { Measurement } from "../judge/figures.js";
import { figuresOf } from "../load/put-load.js";
import type { Scenario, ScenarioContext } from "./scenario.js";

const keys = 10_000;
const callers = 100;

/** Many keys expire at the same moment during a put load. */
export const leases: Scenario = {
  title: "Mass expiry while 100 callers put other keys",
  beside: "the same puts before the expiry",
  run: async (context) => {
    const { watchers, leases: held, expiries } = context.scale;
    const alone = await measure(context, "alone", false);
    const beside = await measure(context, "beside others", true);
    return {
      references: ["before"],
      measurements: [...measurementsOf("alone", alone), ...measurementsOf("beside others", beside)],
      notes: [
        `${expiries} keys expire. The others are ${watchers} watchers and ${held} leases that are kept alive.`,
      ],
    };
  },
};

async function measure(context: ScenarioContext, name: string, beside: boolean): Promise<Expiry> {
  const { folder, valueBytes, scale, progress } = context;
  const { expiries, watchers, leases: held } = scale;
  return await withNode({ dataDir: join(folder, name), keys, valueBytes }, async (node) => {
    if (beside) {
      progress(`${watchers} watchers and ${held} leases`);
      await node.ask({ kind: "watch", count: watchers, keys: "others" });
      await node.ask({ kind: "hold", leases: held });
    }
    progress(`expiring ${expiries} keys, after a warm-up of the same size`);
    await node.ask({ kind: "expire", callers, expiries });
    const { expiry } = await node.ask({ kind: "expire", callers, expiries });
    return expiry!;
  });
}

function measurementsOf(what: string, expiry: Expiry): Measurement[] {
  const { quiet, during, spanMs, lateMs } = expiry;
  return [
    { what: `puts, ${what}`, subject: "before", repetitions: [figuresOf(quiet)] },
    { what: `puts, ${what}`, subject: "while they end", repetitions: [figuresOf(during)] },
    { what, subject: "from the first end to the last", repetitions: [{ ms: spanMs }] },
    { what, subject: "the last after its deadline", repetitions: [{ ms: lateMs }] },
  ];
}
