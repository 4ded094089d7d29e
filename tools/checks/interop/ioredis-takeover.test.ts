// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { HistoryOperation } from "../../../src/simulator/checkers/history.ts";
import { checkHistory } from "../../../src/simulator/checkers/linearizability.ts";
import { CalledProcess, machineMs, Prng } from "../../harness/index.ts";
import { repeats } from "../thorough.ts";
import type { RedisCalls } from "./ioredis-main.mjs";

type Process = CalledProcess<RedisCalls>;

const seed = Number(process.env.SEED ?? 1);
const rounds = repeats(90);

/** Two strings and two fields of one hash. Each is a register for the checker. */
const registers = [["a"], ["b"], ["h", "a"], ["h", "b"]];
const stringCommands = { put: "set", get: "get", cas: "setnx", delete: "del" };
const hashCommands = { put: "hset", get: "hget", cas: "hsetnx", delete: "hdel" };

/** Changes or reads a random register, and records that. Only a killed process may fail. */
async function useRegister(one: Process, random: Prng, history: HistoryOperation[]) {
  const [path, op] = [
    random.pick(registers),
    random.pick(["put", "get", "cas", "delete"] as const),
  ];
  const value = op === "put" || op === "cas" ? `v${history.length}` : undefined;
  const begun = { client: `c${history.length}`, op, key: path.join("."), value, call: machineMs() };
  const at = history.push({ ...begun, status: "unknown" }) - 1;
  const name = (path.length === 1 ? stringCommands : hashCommands)[op];
  const reply = await one.call("send", name, value ? [...path, value] : path);
  const seen = op === "get" ? { value: reply ?? undefined } : op !== "put" && { done: reply === 1 };
  history[at] = { ...begun, ...seen, return: machineMs(), status: "ok" };
}

/** Counts `id` in four types at once. The sizes agree only if each `multi` is atomic. */
async function countEverywhere(one: Process, id: string): Promise<number> {
  const [count, ...sizes] = await one.call("multi", [
    ["incr", "count"],
    ["rpush", "log", id],
    ["zincrby", "scores", 1, "all"],
    ["hincrby", "h", "count", 1],
  ]);
  const seen = await one.call("multi", [
    ["get", "count"],
    ["llen", "log"],
    ["hget", "h", "count"],
  ]);
  expect([sizes.map(Number), new Set(seen.map(Number)).size]).toEqual([Array(3).fill(count), 1]);
  return Number(count);
}

it(`keeps one history for three processes through a kill of the host, with seed ${seed}`, async () => {
  const folder = mkdtempSync(join(tmpdir(), "ioredis-"));
  const script = join(import.meta.dirname, "ioredis-main.mjs");
  const start = () => new CalledProcess<RedisCalls>({ script, args: [folder] });
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  await using host = start();
  await host.call("send", "ping", []);
  await using second = start();
  await using third = start();
  const all = [host, second, third];
  const random = new Prng(seed);
  const history: HistoryOperation[] = [];
  const counted = new Map<string, number>();
  await Promise.all(all.map((one) => one.call("send", "ping", [])));

  const busy = await Promise.all(all.map((one) => one.call("countTo", "busy", 3 * rounds)));
  expect(busy.flat().sort((a, b) => a - b)).toEqual(busy.flat().map((_, at) => at + 1));

  const killAt = random.between(rounds, 2 * rounds);
  let killed: Promise<unknown> | undefined;
  const work = all.map(async (one, at) => {
    for (let round = 0; round < rounds; round++) {
      const id = `${at}/${round}`;
      const count = countEverywhere(one, id).then((count) => counted.set(id, count));
      const calls = [count, ...[1, 2, 3].map(() => useRegister(one, random, history))];
      if (counted.size >= killAt || round > 0.8 * rounds) killed ??= host.kill();
      const failure = (await Promise.allSettled(calls)).find(({ status }) => status === "rejected");
      if (failure === undefined) continue;
      if (one === host && killed !== undefined) return;
      throw (failure as PromiseRejectedResult).reason;
    }
  });
  await Promise.all(work);
  await killed;

  expect(checkHistory(history, { answeredMin: 6 * rounds })).toMatchObject({ kind: "ok" });
  const log = (await second.call("send", "lrange", ["log", 0, -1])) as string[];
  expect(new Set(log).size).toBe(log.length);
  expect([...counted].filter(([id, count]) => log[count - 1] !== id)).toEqual([]);
}, 120_000);
