import { readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { type EngineClient, isEngineError } from "d-engine/client";
import { pageFilesOf, smallCacheArgs } from "../page-files.ts";
import { DiskBed, until } from "./disk-bed.ts";
import { type DiskScenario, demand, type Need } from "./scenario.ts";

const batchKeys = 100;
const textOf = (at: number, bytes: number): string => `value ${at} `.padEnd(bytes, ".");

async function putBatch(client: EngineClient, from: number, bytes: number): Promise<void> {
  const put = (_: unknown, n: number) => client.put(`k${from + n}`, textOf(from + n, bytes));
  await Promise.all(Array.from({ length: batchKeys }, put));
}

/** Rejects with an `EngineError` if a read fails, and with another error if it is wrong. */
async function readAll(client: EngineClient, keys: number, bytes: number): Promise<void> {
  for (let at = 0; at < keys; at++) {
    const text = await client.getString(`k${at}`, { timeoutMs: 3_000 });
    demand(text === textOf(at, bytes), () => `k${at} holds ${text?.slice(0, 40)}`);
  }
}

/** Counts the log segments that a process has open. Opening one is the last step of preparing it. */
function openSegments(pid: number): number {
  const isSegment = (descriptor: string): boolean => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${descriptor}`).endsWith(".log");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return false; // closed meanwhile
      throw error;
    }
  };
  return readdirSync(`/proc/${pid}/fd`).filter(isSegment).length;
}

/** Nothing depends on a checkpoint yet, so the node must keep running and take another one. */
async function checkpointFails(calls: string): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1, args: ["--snapshot-entries", "50"] });
  // The log makes the same calls while it prepares its next segment, and a failure there rightly
  // stops the node. Afterwards it makes none, because too little is written to fill a segment.
  await until("the next log segment", () => openSegments(bed.cluster.process(1)!.pid) === 2);
  await using client = await bed.connect();
  const count = (outcome: string) =>
    bed.metric(1, "d_engine_checkpoints_total", `outcome="${outcome}"`);
  let keys = 0;
  const writeUntil = async (outcome: string): Promise<void> => {
    const before = await count(outcome);
    await putBatch(client, keys, 20);
    keys += batchKeys;
    await until(`a ${outcome} checkpoint`, async () => (await count(outcome)) > before);
  };
  await writeUntil("made");
  const tampering = await bed.tamper(1, calls, "error=EIO");
  await writeUntil("failed").finally(() => tampering[Symbol.asyncDispose]());
  await writeUntil("made");
  await bed.cluster.kill(1);
  await bed.startNode(1);
  await readAll(client, keys, 20);
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return `kept serving, and the next checkpoint succeeded; none of ${keys} keys lost`;
}

/** Breaks the reading of pages, and returns a function that undoes it. */
type Breakage = (bed: DiskBed) => Promise<() => unknown>;

const failingReads: Breakage = async (bed) => {
  const tampering = await bed.tamper(1, "pread64", "error=EIO");
  return () => tampering[Symbol.asyncDispose]();
};

const flippedBit: Breakage = async (bed) => {
  const files = pageFilesOf(bed.cluster.dataDir(1));
  const replace = (from: string, to: string): void => {
    for (const path of files) {
      const bytes = readFileSync(path);
      const at = bytes.indexOf(from);
      if (at >= 0) writeFileSync(path, bytes.fill(to, at, at + to.length), { flag: "r+" });
    }
  };
  replace("value 7 ", "walue 7 ");
  return () => replace("walue 7 ", "value 7 ");
};

/** A page that cannot be read never looks like a missing key. Only a disk error stops the node. */
async function readFails(breakage: Breakage, code: string): Promise<string> {
  const [keys, bytes] = [1_000, 4_000];
  await using bed = await DiskBed.start({ nodes: 1, args: smallCacheArgs });
  await using client = await bed.connect();
  for (let from = 0; from < keys; from += batchKeys) await putBatch(client, from, bytes);
  await bed.cluster.closeGracefully(1);
  await bed.startNode(1);
  const process = bed.cluster.process(1)!;
  const undo = await breakage(bed);
  const failure = await readAll(client, keys, bytes).catch((error: unknown) => error);
  demand(isEngineError(failure), () => `the reads ended with ${failure}`);
  if (code === "DATA_CORRUPTION") {
    demand(isEngineError(failure, code), () => `the reads ended with ${failure}`);
    await client.put("other", "still served");
    demand((await bed.metric(1, "d_engine_pages_damaged")) > 0, () => "no damage is reported");
    await bed.cluster.closeGracefully(1);
  } else {
    const { status } = await process.exitWithin(10_000);
    const last = process.output.split("\n").at(-1) ?? "";
    demand(
      status !== null && status !== 0 && last.includes(code) && last.includes(".pages"),
      () => {
        return `the node exited with ${status}, and its last line does not give the reason: ${last}`;
      },
    );
  }
  await undo();
  await bed.startNode(1);
  await readAll(client, keys, bytes);
  const reads = await bed.metric(1, "d_engine_page_reads_total");
  demand(reads > keys / 2, () => `only ${reads} reads went to the disk`);
  return `reported ${code}; served all keys once the disk was sound`;
}

const scenario = (name: string, needs: Need[], run: () => Promise<string>): DiskScenario => ({
  group: "io-errors",
  name,
  needs,
  run,
});

export const failedPages: readonly DiskScenario[] = [
  scenario("syncing a page file fails", ["strace"], () => checkpointFails("fsync,fdatasync")),
  scenario("renaming a root fails", ["strace"], () => checkpointFails("rename")),
  scenario("deleting an old root fails", ["strace"], () => checkpointFails("unlink")),
  scenario("reading a page fails", ["strace"], () => readFails(failingReads, "STORAGE_IO_ERROR")),
  scenario("a bit of a page file flips", [], () => readFails(flippedBit, "DATA_CORRUPTION")),
];
