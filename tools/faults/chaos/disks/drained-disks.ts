import { existsSync } from "node:fs";
import type { EngineClient } from "d-engine/client";
import { queue } from "d-engine/jobs";
import { Prng } from "../../../harness/index.ts";
import { pageFilesOf, smallCacheArgs } from "../page-files.ts";
import { DiskBed, until } from "./disk-bed.ts";
import { type DiskScenario, demand, works } from "./scenario.ts";

const MIB = 2 ** 20;
const callers = 100;
/** A full node that is still full after this long has given back all the space that it can. */
const settleMs = 1_500;
const drainMs = 60_000;

/** Calls `add` with new numbers until the disk stays full, and returns those that were accepted. */
export async function fillUp(add: (at: number) => Promise<unknown>): Promise<number[]> {
  const added: number[] = [];
  let next = 0;
  const addOne = async (): Promise<boolean> => {
    const at = next++;
    const isAdded = await works(() => add(at));
    if (isAdded) added.push(at);
    return isAdded;
  };
  for (;;) {
    await inParallel(async () => {
      while (await addOne());
    });
    const deadlineMs = performance.now() + settleMs;
    await until("space", async () => (await addOne()) || performance.now() > deadlineMs);
    if (added.at(-1) !== next - 1) return added.sort((a, b) => a - b);
  }
}

async function inParallel(caller: () => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: callers }, caller));
}

/** Requires that `bytes` of new data are accepted, without any help from an operator. */
async function takesAgain(client: EngineClient, bytes: number): Promise<number> {
  const value = new Uint8Array(64 * 1024);
  let written = 0;
  const write = () => client.put(`again/${written}`, value);
  const hasWritten = async (): Promise<boolean> => {
    while (written < bytes && (await works(write))) written += value.length;
    return written >= bytes;
  };
  return Math.round(await until(`space for ${bytes} bytes`, hasWritten, drainMs));
}

const keyOf = (at: number): string => `k/${String(at).padStart(7, "0")}`;

/** Deletes some of the given keys, and returns the others. */
type Deletion = (client: EngineClient, added: readonly number[]) => Promise<readonly number[]>;

/** Leaves every page and every file about two thirds alive. */
const scatteredThird: Deletion = async (client, added) => {
  const kept = new Prng(added.length).shuffle(added);
  const doomed = kept.splice(0, Math.floor(added.length / 3));
  await inParallel(async () => {
    for (let at = doomed.pop(); at !== undefined; at = doomed.pop()) await client.delete(keyOf(at));
  });
  return kept;
};

/** Leaves all the values in the newest revision, which no compaction can remove. */
const wholePrefix: Deletion = async (client) => {
  await client.deleteRange({ prefix: "k/" });
  return [];
};

/** Small values are copied into the history, which does not fit for all of them at once. */
const prefixInParts: Deletion = async (client, added) => {
  const isAccepted = await works(() => client.deleteRange({ prefix: "k/" }));
  demand(!isAccepted, () => "a deletion that is larger than the free space was accepted");
  for (const prefix of new Set(added.map((at) => keyOf(at).slice(0, -3))))
    await client.deleteRange({ prefix });
  return [];
};

async function deletesFreeSpace(valueBytes: number, remove: Deletion): Promise<string> {
  // The default cache makes the largest checkpoints, which matters for values within pages.
  const args = valueBytes > 1_024 ? smallCacheArgs : [];
  await using bed = await DiskBed.start({ nodes: 1, diskMebibytes: 64, args });
  await using client = await bed.connect();
  const textOf = (at: number): string => String(at).padEnd(valueBytes, ".");
  const added = await fillUp((at) => client.put(keyOf(at), textOf(at)));
  const addedMib = Math.round((added.length * valueBytes) / MIB);
  demand(addedMib >= 16, () => `a disk of 64 MiB was full after ${addedMib} MiB`);
  const files = pageFilesOf(bed.cluster.dataDir(1));
  const kept = await remove(client, added);
  const tookMs = await takesAgain(client, 4 * MIB);
  demand(!files.every(existsSync), () => "no page file was deleted");
  await bed.cluster.kill(1);
  await bed.startNode(1);
  const { entries } = await client.scanPrefix("k/");
  const found = entries.map(({ value }) => Buffer.from(value).toString());
  const expected = [...kept].sort((a, b) => a - b).map(textOf);
  demand(found.join() === expected.join(), () => "the remaining keys have changed");
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return `full at ${addedMib} MiB; took 4 MiB more ${tookMs} ms after ${added.length - kept.length} keys were deleted`;
}

async function jobsFreeSpace(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1, diskMebibytes: 64, args: smallCacheArgs });
  await using client = await bed.connect();
  const jobs = queue<string>(client, "q");
  await jobs.configure({ keep: { completed: { count: 0 } } });
  const data = "x".repeat(8_000);
  const added = await fillUp(() => jobs.add(data));
  let ran = 0;
  const worker = jobs.work(() => void ran++, { concurrency: 20 });
  try {
    await until("the jobs", () => ran >= added.length, 3 * drainMs);
  } finally {
    await worker.close();
  }
  const tookMs = await takesAgain(client, 16 * MIB);
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return `full at ${added.length} jobs; took 16 MiB more ${tookMs} ms after they had run`;
}

const scenario = (name: string, run: () => Promise<string>): DiskScenario => ({
  group: "disk-drained",
  name,
  needs: ["mount"],
  run,
});

/** A store fills its own disk, and must get the space of deleted data back by itself. */
export const drainedDisks: readonly DiskScenario[] = [
  scenario("a third of the large values is deleted", () =>
    deletesFreeSpace(20_000, scatteredThird),
  ),
  scenario("a third of the small values is deleted", () => deletesFreeSpace(900, scatteredThird)),
  scenario("a prefix of large values is deleted", () => deletesFreeSpace(20_000, wholePrefix)),
  scenario("a prefix of small values is deleted", () => deletesFreeSpace(900, prefixInParts)),
  scenario("the jobs are completed", jobsFreeSpace),
];
