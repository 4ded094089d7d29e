import { option, printReport, runTool } from "../../../harness/index.ts";
import { fuzzNode } from "./fuzz-node.ts";

await runTool({
  name: "fuzz-node",
  about: "Sends corrupted connections to a node, which must keep serving within its memory.",
  options: {
    seconds: option.positive("how long to run", 60),
    seed: option.seed("repeat a run's inputs"),
    from: option.integer("number of the first input", 0, 0),
    inputs: option.integer("stop after this many inputs", undefined),
  },
  async main({ inputs = Number.POSITIVE_INFINITY, ...run }) {
    // The run rejects at the first finding.
    const { counts, ...figures } = await fuzzNode({ ...run, inputs });
    const report = { inputs: Object.fromEntries([...counts].sort()), ...figures, violations: [] };
    return printReport(report);
  },
});
