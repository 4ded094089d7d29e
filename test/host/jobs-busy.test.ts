// @group processes
import { spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, it, onTestFinished } from "vitest";
import { isWindows } from "../../tools/checks/platforms/skips.ts";
import { scratchFolder } from "./engine-processes.ts";
import { ended } from "./shared-processes.ts";

/** Longer than a worker's lease, a session, a default timeout and BullMQ's default lock. */
const blockMs = 32_000;
const patient = { timeout: 90_000 };
const once = ["bullmq completed", "bullmq started", "queue completed", "queue started"];

/** Starts `busy-worker.mjs`. */
function start(settings: object) {
  const script = `${import.meta.dirname}/busy-worker.mjs`;
  const child = spawn(process.execPath, [script, JSON.stringify(settings)]);
  onTestFinished(async () => void (await ended(child, "SIGKILL")));
  const lines: string[] = [];
  for (const stream of [child.stdout, child.stderr])
    createInterface(stream).on("line", (line) => lines.push(line));
  const until = (...wanted: string[]) =>
    expect.poll(() => lines, patient).toEqual(expect.arrayContaining(wanted));
  return {
    child,
    until,
    /** Waits for both jobs, and returns all that happened to them. */
    async outcome() {
      await until("queue completed", "bullmq completed");
      return lines.filter((line) => !/^blocking|locked$/.test(line)).sort();
    },
  };
}

const newDirectory = () => join(scratchFolder(), "data");

async function blockedHost() {
  const dataDir = newDirectory();
  const host = start({ dataDir, name: "heavy" });
  await host.until("ready");
  const guest = start({ dataDir, name: "light", job: {} });
  await guest.until("queue locked", "bullmq locked");
  host.child.stdin.write(`${JSON.stringify({ blockMs })}\n`);
  await host.until("blocking");
  guest.child.stdin.write("release\n");
  expect([await host.outcome(), await guest.outcome()]).toEqual([[...once, "ready"], once]);
  const standbyFiles = () =>
    readdirSync(`${dataDir}/lock`).filter((name) => /renewal|busy/.test(name));
  await expect.poll(standbyFiles, patient).toEqual([]);
}

/** Returns a blocked guest, and a rival that would take its jobs. */
async function blockedGuest(settings: object) {
  const dataDir = newDirectory();
  await start({ dataDir, name: "other queue" }).until("ready");
  const guest = start({ dataDir, name: "heavy", job: { blockMs }, ...settings });
  await guest.until("blocking");
  const rival = start({ dataDir, name: "heavy" });
  await rival.until("ready");
  return { guest, rival };
}

// One test, so that the scenarios wait side by side.
it("tells a busy process from a suspended one", { timeout: 150_000 }, async () => {
  const alone = ["EmbeddedEngine", "ThreadedEngine"].map(async (kind) => {
    const app = start({ kind, dataDir: newDirectory(), name: "heavy", job: { blockMs } });
    expect(await app.outcome(), kind).toEqual(once);
  });
  const keepsItsJobs = blockedGuest({}).then(async ({ guest }) => {
    expect(await guest.outcome()).toEqual(once);
  });
  const losesThem = async (settings: object, signal?: "SIGSTOP") => {
    const { guest, rival } = await blockedGuest(settings);
    if (signal !== undefined) guest.child.kill(signal);
    await rival.until("queue started", "bullmq started");
  };
  const suspended = isWindows ? undefined : losesThem({}, "SIGSTOP");
  await Promise.all([
    blockedHost(),
    keepsItsJobs,
    losesThem({ ttlMs: 10_000 }),
    suspended,
    ...alone,
  ]);
});
