/** `npm run faults -- TOOL`: runs one of the fault tools in this process. */
import { ensureBuiltOrExit } from "../build/ensure-built.mjs";

/** Each tool's program, and what it does. docs/internals/testing.md says when it fails. */
const TOOLS: Readonly<Record<string, readonly [program: string, about: string]>> = {
  simulate: ["../../src/simulator/main.ts", "runs clusters on a simulated network, disk and clock"],
  "check-history": ["../../src/simulator/check-history.ts", "judges a saved history again"],
  applications: ["./applications/main.ts", "runs programs on simulated machines"],
  chaos: ["./chaos/main.ts", "kills, pauses and partitions real nodes under load"],
  "crash-test": ["./crash-test/main.ts", "kills one node during writes"],
  directories: ["./chaos/directories/main.ts", "wipes, clones and rolls back directories"],
  ownership: ["./chaos/ownership/main.ts", "kills and freezes processes that share a directory"],
  "job-faults": ["./chaos/jobs/main.ts", "runs jobs through kills and a full store"],
  "backup-faults": ["./chaos/backups/main.ts", "backs up through kills and outages, and restores"],
  versions: ["./chaos/versions/main.ts", "upgrades a cluster from the last release under load"],
  failover: ["./chaos/failover/main.ts", "kills leaders, and measures the outages"],
  pods: ["./chaos/pods/main.ts", "replaces nodes as Kubernetes does"],
  crowd: ["./chaos/crowd/main.ts", "mixes small and large calls on a large store"],
  leaks: ["./chaos/leaks/main.ts", "repeats operations, and measures what stays behind"],
  soak: ["./chaos/soak/main.ts", "keeps a cluster under load for hours"],
  "costly-requests": ["./costly-requests/main.mjs", "sends each method's costliest request"],
  fuzz: ["./fuzz/main.ts", "feeds mutated input to every decoder"],
  "fuzz-node": ["./fuzz/live/main.ts", "sends corrupted connections to a node"],
  medusa: ["../checks/interop/medusa/main.mjs", "kills the host of a Medusa shop"],
  mutate: ["./mutate/main.mjs", "plants deliberate bugs, which the tests must find"],
  mutants: ["./test-gaps/mutants-main.mjs", "lists the mechanical mutants that survive the tests"],
  untested: ["./test-gaps/untested-main.mjs", "lists the branches that no test reaches"],
};

const [name = "--help"] = process.argv.splice(2, 1);
if (Object.hasOwn(TOOLS, name)) {
  await ensureBuiltOrExit("code");
  await import(TOOLS[name]![0]);
} else {
  const rows = Object.entries(TOOLS).map(([tool, [, about]]) => `  ${tool.padEnd(17)}${about}`);
  const usage = ["Usage: npm run faults -- TOOL [options]", "", ...rows].join("\n");
  if (name === "--help") console.log(usage);
  else {
    console.error(`there is no tool "${name}"\n${usage}`);
    process.exitCode = 2;
  }
}
