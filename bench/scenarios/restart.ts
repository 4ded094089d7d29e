import { join } from "node:path";
import type { Measurement } from "../judge/figures.js";
import { withProcess } from "../snapshot/node-requests.js";
import { BARE_MAP, measureStarts } from "../snapshot/starts.js";
import type { Scenario } from "./scenario.js";

/** At this size, a million keys make a 1 GiB log. */
const valueBytes = 1_000;

/** Measures startup time when the node must replay its whole log. */
export const restart: Scenario = {
  title: "Start from the log, without a snapshot",
  beside: "the same files read into a bare map; a quarter of the keys",
  run: async (context) => {
    const { manyKeys } = context.scale;
    const measurements: Measurement[] = [];
    for (const keys of [Math.ceil(manyKeys / 4), manyKeys]) {
      const dataDir = join(context.folder, `keys-${keys}`);
      context.progress(`writing ${keys} keys`);
      await withProcess("node", async (node) => {
        await node.ask({ kind: "start", setup: { dataDir, nodeId: 1 } });
        await node.ask({ kind: "fill", keys, valueBytes });
        await node.ask({ kind: "close" });
      });
      measurements.push(...(await measureStarts(dataDir, { keys, from: "a log" }, context)));
    }
    return { references: [BARE_MAP], measurements };
  },
};
