/**
 * Preloaded into a node (`--import`) to print its resource usage periodically as a stdout event.
 * The module URL sets the interval (`?everyMs=10000`).
 */
import { isMainThread } from "node:worker_threads";
import { readUsage } from "../leaks/read-usage.ts";
import type { NodeReading } from "./soak-lines.ts";

const everyMs = Number(new URL(import.meta.url).searchParams.get("everyMs"));
if (isMainThread) setInterval(report, everyMs).unref();

async function report(): Promise<void> {
  const { user, system } = process.cpuUsage();
  const reading: NodeReading = { ...(await readUsage()), cpuMs: (user + system) / 1_000 };
  process.stdout.write(`${JSON.stringify({ event: "probe", ...reading })}\n`);
}
