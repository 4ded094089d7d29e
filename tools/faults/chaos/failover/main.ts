import { join } from "node:path";
import { option, printReport, progress, ROOT, runTool } from "../../../harness/index.ts";
import { runFailover } from "./run-failover.ts";

const medianMax = 1.8;
const p99Max = 2.5;

await runTool({
  name: "failover",
  about: `Repeatedly stops the leader of three node processes under load, and measures the time until the next
acknowledged write. Fails if such a write is lost, or if the outages after kills reach ${medianMax} election
timeouts (median) or ${p99Max} (p99).`,
  options: {
    kills: option.integer("kill -9 the leader N times", 200),
    stops: option.integer("send SIGTERM instead", undefined),
    electionTimeoutMs: option.integer("the nodes' election timeout", 1_000),
    clients: option.integer("number of clients, each with several writers", 4),
    seed: option.seed("repeat a run's timing"),
    dir: option.path("data folder, kept after a failure", ".chaos"),
    json: option.json,
  },
  async main({ kills, stops, dir, json, ...settings }) {
    const report = await runFailover({
      ...settings,
      how: stops === undefined ? "kill" : "stop",
      times: stops ?? kills,
      writersPerClient: 2,
      root: ROOT,
      folder: join(dir, `failover-${settings.seed}-pid-${process.pid}`),
      progress,
    });
    const { outages: _, ...figures } = report;
    const { median, p99 } = report.outage;
    const isQuick = stops !== undefined || (median < medianMax && p99 < p99Max);
    if (!isQuick) progress("FAILED: the outages were too long");
    return printReport(json ? report : figures, json) && isQuick;
  },
});
