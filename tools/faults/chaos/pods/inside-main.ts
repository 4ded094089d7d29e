/**
 * Run in an isolated network by `runPods`: carries out what it is told as JSON, and prints the report
 * as JSON. Ends when its standard input does, whatever is going on.
 */
import { type InsideOptions, InsideRun } from "./run-inside.js";

process.stdin.on("end", () => process.exit(130)).resume();
const report = await new InsideRun(JSON.parse(process.argv[2] ?? "") as InsideOptions).toTheEnd();
process.stdout.write(`${JSON.stringify(report)}\n`, () => process.exit(0));
