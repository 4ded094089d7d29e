import { join } from "node:path";
import { option, printReport, progress, ROOT, runTool } from "../../../harness/index.ts";
import { runCrowd } from "./run-crowd.ts";

const p99MsMax = 50;

await runTool({
  name: "crowd",
  about: `Runs a mixed load against three node processes with many keys. Fails if the leader changes, a call
fails, or the p99 of small puts reaches ${p99MsMax} ms. One client never reads its responses, and one
follower is down for a third of the run.

Each second brings 100 small puts, 20 ranges, counts and transactions, up to 10 pages of 1,000 keys,
and up to 400 keys that 25 watches follow and a range delete later removes. This takes about half
of a two-core machine.`,
  options: {
    keys: option.integer("number of keys", 1_000_000),
    minutes: option.positive("duration", 10),
    dir: option.path("data folder, removed at the end", ".chaos"),
    json: option.json,
  },
  async main({ json, dir, ...settings }) {
    const folder = join(dir, `crowd-${process.pid}`);
    const { elections, callers, problems } = await runCrowd({
      ...settings,
      root: ROOT,
      folder,
      progress,
    });
    const p99Ms = callers.find(({ role }) => role === "put")?.p99Ms ?? Number.NaN;
    const violations = [
      ...problems,
      ...callers.flatMap(({ role, failures }) => failures.map((failure) => `${role}: ${failure}`)),
      ...(elections === 0 ? [] : [`there were ${elections} elections`]),
      ...(p99Ms < p99MsMax ? [] : [`small puts had a p99 of ${p99Ms} ms`]),
    ];
    const byRole = Object.fromEntries(
      callers.map(({ role, failures: _, ...figures }) => [role, figures]),
    );
    return printReport({ ...byRole, violations }, json);
  },
});
