/**
 * Started by `runPods` in an isolated network. Takes its options and prints its report as JSON.
 * Exits immediately when stdin closes.
 */
import { type InsideOptions, InsideRun } from "./run-inside.ts";

process.stdin.on("end", () => process.exit(130)).resume();
const report = await new InsideRun(JSON.parse(process.argv[2] ?? "") as InsideOptions).run();
process.stdout.write(`${JSON.stringify(report)}\n`, () => process.exit(0));
