import { join } from "node:path";
import { option, printReport, runTool } from "../../../harness/index.ts";
import { describeGrowth, leaksOf } from "./growth.ts";
import { KIND_NAMES, LeakCheck } from "./leak-check.ts";

await runTool({
  name: "leaks",
  about: `Runs rounds of operations in a host and its guests, and fails if a round leaves memory or
descriptors behind. The kinds are: ${KIND_NAMES.join(", ")}.`,
  options: {
    scale: option.positive("multiplies the operations, and so finds a smaller leak", 1),
    only: option.choice("run one kind of operation", KIND_NAMES, undefined),
    dir: option.path("data folder", ".chaos"),
  },
  async main({ scale, only, dir }) {
    const kinds = only === undefined ? KIND_NAMES : [only];
    await using check = new LeakCheck(join(dir, `leaks-pid-${process.pid}`));
    await check.warmUp(kinds);
    const growths = [
      ...(await check.measureOutside(kinds, scale)),
      ...(await check.measureHeap(kinds, scale)),
    ];
    const largest = growths.flatMap(({ what, hint }) => (hint ? `${what}: ${hint}` : []));
    const report = { growths: growths.map(describeGrowth), largest, violations: leaksOf(growths) };
    return printReport(report);
  },
});
