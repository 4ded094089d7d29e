// @group processes
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { ended } from "./shared-processes.ts";

/**
 * The most calls of our own functions that one operation of a guest may cost. Applications rarely
 * run this code often enough for V8 to optimize it, so its time follows this number. The processes'
 * clocks and timers are stopped, so the number does not depend on the machine's load. The host
 * makes about 20 calls more if its disk is too slow for blocking writes. A guest's job varies by one
 * or two calls, so keep it a few calls under its budget.
 */
const budgets = [
  { operation: "get", guest: 100, host: 130 },
  { operation: "put", guest: 135, host: 875 },
  { operation: "lock", guest: 385, host: 1_410 },
  { operation: "job", guest: 520, host: 2_200 },
] as const;

/** In about one round of four, a worker sees the last one leave, which costs 20 calls per job. */
const rounds = 7;
const operationsPerRound = 40;

/** Numbers of calls by script ID. */
type Calls = Readonly<Record<string, number>>;

let directory: string;
let host: ChildProcess;
let guest: ChildProcess;

function answerOf<Result>(child: ChildProcess): Promise<Result> {
  return new Promise((resolve, reject) => {
    const exited = (code: number | null) => reject(new Error(`the process exited with ${code}`));
    child.once("exit", exited).once("message", ({ result }: { result: Result }) => {
      child.off("exit", exited);
      resolve(result);
    });
  });
}

function ask<Result>(child: ChildProcess, command: string, argument?: unknown): Promise<Result> {
  child.send([command, argument]);
  return answerOf(child);
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "d-engine-"));
  // Begin at a full minute, because near its end a worker also counts the waiting jobs.
  const env = { ...process.env, DATE_BEHIND_MS: String(Date.now() % 60_000) };
  const start = () =>
    fork(`${import.meta.dirname}/counted-worker.mjs`, [directory], { execArgv: [], env });
  host = start();
  await answerOf(host);
  guest = start();
  await answerOf(guest);
  await ask(guest, "put", 1);
  for (const child of [guest, host]) await ask(child, "stopTime");
});

afterAll(async () => {
  for (const child of [guest, host]) if (child !== undefined) await ended(child, "SIGKILL");
  rmSync(directory, { recursive: true });
});

/** Takes each script's lowest count, which leaves out the work that only first calls do. */
async function expectWithin(budget: number, child: ChildProcess, counted: readonly Calls[]) {
  const scripts = Object.keys(counted[0]!).map((id) => {
    const least = Math.min(...counted.map((calls) => calls[id] ?? 0));
    return { id, calls: least / operationsPerRound };
  });
  const total = Math.round(scripts.reduce((sum, { calls }) => sum + calls, 0));
  expect(total, "no calls were counted").toBeGreaterThan(0);
  if (total <= budget) return;
  const top = scripts.sort((a, b) => b.calls - a.calls).slice(0, 12);
  const ids = top.map(({ id }) => id);
  const names = await ask<string[]>(child, "nameScripts", ids);
  const lines = top.map(({ calls }, at) => `${Math.round(calls)} ${names[at]}\n`).join("");
  const side = child === host ? "host" : "guest";
  expect.soft(total, `the ${side} makes most calls in:\n${lines}`).toBeLessThanOrEqual(budget);
}

it.each(budgets)("a guest's $operation stays within its budget of calls", async (budget) => {
  const takeCalls = () => Promise.all([guest, host].map((one) => ask<Calls>(one, "takeCalls")));
  const inGuest: Calls[] = [];
  const inHost: Calls[] = [];
  for (let round = 0; round < rounds; round++) {
    if (budget.operation === "job") await ask(guest, "addJobs", operationsPerRound);
    await takeCalls();
    await ask(guest, budget.operation, operationsPerRound);
    const [ofGuest, ofHost] = await takeCalls();
    inGuest.push(ofGuest!);
    inHost.push(ofHost!);
  }
  await expectWithin(budget.guest, guest, inGuest);
  await expectWithin(budget.host, host, inHost);
});
