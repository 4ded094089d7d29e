import { connectAdmin, isEngineError } from "d-engine/client";
import { queue } from "d-engine/jobs";
import { DiskBed, until } from "./disk-bed.ts";
import { fillUp } from "./drained-disks.ts";
import { type DiskScenario, demand, works } from "./scenario.ts";

type Client = Awaited<ReturnType<DiskBed["connect"]>>;

const shortSegments = ["--segment-bytes", "65536", "--value-bytes-max", "16384"];
const diskMebibytes = 8;
const ttlMs = 2_000;

/**
 * Writes until a put is refused, and resolves with the error's code and outcome. The keys may use the
 * disk's reserve, as those of locks do, so the log itself runs out of space.
 */
async function putUntilRefused(client: Client): Promise<string> {
  for (let count = 0; count < 2_000; count++) {
    try {
      await client.put(`_coordination/k${count % 5}`, "x".repeat(1_000));
    } catch (error) {
      if (isEngineError(error)) return `${error.code} ${error.outcome}`;
      throw error;
    }
  }
  return "nothing";
}

/** Checks reads, leases and health while a node refuses writes, then that it recovers unaided. */
async function refusesAndHeals(
  bed: DiskBed,
  client: Client,
  fill: () => Promise<() => unknown>,
): Promise<string> {
  await client.put("kept", "1");
  const lease = await client.grantLease(ttlMs);
  await client.put("held", "1", { lease });
  await client.put("short", "1", { ttlMs });
  const free = await fill();
  const refusal = await putUntilRefused(client);
  demand(refusal === "DISK_FULL rejected", () => `writes failed with ${refusal}`);
  const read = await client.getString("kept", { consistency: "linearizable" });
  demand(read === "1", () => `a read returned ${read}`);
  await until("a key to expire", async () => (await client.get("short")) === undefined);
  // Wait longer than the lease would last without keep-alives.
  await until("time", () => !lease.isHeld, 2 * ttlMs).catch(() => undefined);
  demand(lease.isHeld && (await client.get("held")) !== undefined, () => "a lease was lost");
  const health = await bed.health(1);
  demand(health !== "no answer" && health.ready && /full/.test(health.reasons.join()), () => {
    return `unexpected health: ${JSON.stringify(health)}`;
  });
  await free();
  const healedMs = await until("a write", () => works(() => client.put("kept", "2")), 10_000);
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return `refused writes but served reads, renewals and expiry; writable again after ${Math.round(healedMs)} ms`;
}

async function fullDisk(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1, diskMebibytes, args: shortSegments });
  await using client = await bed.connect();
  const disk = bed.disks.get(1);
  return await refusesAndHeals(bed, client, async () => {
    disk?.fill();
    return () => disk?.free();
  });
}

/** The store stops at the disk's reserve, which is then enough to drain it. */
async function storeFillsDisk(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1, diskMebibytes: 64 });
  await using client = await bed.connect();
  const jobs = queue<number>(client, "q");
  const added = await jobs.addMany(Array.from({ length: 200 }, (_, data) => ({ data })));
  const disk = bed.disks.get(1);
  disk?.fill(28 * 2 ** 20);
  const value = new Uint8Array(200_000);
  const puts = Array.from({ length: 200 }, (_, at) => works(() => client.put(`k${at}`, value)));
  const written = (await Promise.all(puts)).filter(Boolean).length;
  demand(written > 0 && written < 200, () => `${written} of 200 large puts were accepted`);
  // The burst may be stopped early, by space that its pending writes did not take in the end, or
  // that the node then gives back.
  await fillUp((at) => client.put(`more${at}`, value));
  await using admin = await connectAdmin([bed.address(1)]);
  const { usage } = await admin.space({ totalsOnly: true });
  const isAtReserve = usage.level === "full" && (usage.diskFreeBytes ?? 0) > 8 * 2 ** 20;
  demand(isAtReserve && usage.limitedBy === "disk", () => JSON.stringify(usage));
  demand(!(await works(() => jobs.add(0))), () => "a job was added");
  const worker = jobs.work(({ data }) => data, { concurrency: 20 });
  await until("the jobs", async () => (await jobs.counts()).completed === added.length);
  await worker.close();
  await client.delete("k0");
  demand((await client.get("k0")) === undefined, () => "a deleted key is still there");
  disk?.free();
  await until("a write", () => works(() => client.put("k0", value)), 10_000);
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return `refused growth with ${usage.diskFreeBytes} bytes free; deletes and ${added.length} jobs completed`;
}

/** A node must be able to restart without any free space. */
async function startOnFullDisk(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1, diskMebibytes, args: shortSegments });
  await using client = await bed.connect();
  await client.put("kept", "1");
  const disk = bed.disks.get(1);
  disk?.fill();
  await putUntilRefused(client);
  for (let starts = 0; starts < 3; starts++) {
    await bed.cluster.kill(1);
    await bed.startNode(1);
    demand((await client.getString("kept")) === "1", () => "a read returned the wrong value");
  }
  const refusal = await putUntilRefused(client);
  demand(refusal === "DISK_FULL rejected", () => `writes failed with ${refusal}`);
  disk?.free();
  await until("a write", () => works(() => client.put("kept", "2")), 10_000);
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return "served reads across three restarts, and writes once space was freed";
}

async function noSpaceAtRename(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 1, args: shortSegments });
  await using client = await bed.connect();
  return await refusesAndHeals(bed, client, async () => {
    const tampering = await bed.tamper(1, "rename", "error=ENOSPC");
    return () => tampering[Symbol.asyncDispose]();
  });
}

async function fullLeader(): Promise<string> {
  await using bed = await DiskBed.start({ nodes: 3, diskMebibytes, args: shortSegments });
  await using client = await bed.connect();
  const { leader } = bed;
  bed.disks.get(leader)?.fill();
  const next = bed.cluster.nextLeader(60_000);
  let refused = 0;
  for (let count = 0; count < 500; count++) {
    if (!(await works(() => client.put(`k${count % 50}`, "x".repeat(1_000))))) refused += 1;
  }
  const successor = await next;
  demand(successor !== undefined && successor !== leader, () => "no other node took over");
  demand(refused === 0, () => `${refused} writes were refused`);
  await using beside = await bed.connect([leader]);
  await beside.put("through the full node", "1");
  bed.disks.get(leader)?.free();
  const isWell = async () => {
    const health = await bed.health(leader);
    return health !== "no answer" && health.ready && health.reasons.length === 0;
  };
  await until("a healthy status", isWell);
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return `node ${successor} took over from node ${leader}; none of 500 writes was refused`;
}

async function fullDuringSnapshot(): Promise<string> {
  const args = [...shortSegments, "--snapshot-entries", "100000"];
  await using bed = await DiskBed.start({ nodes: 1, diskMebibytes, args });
  await using client = await bed.connect();
  const value = "x".repeat(10_000);
  for (let count = 0; count < 150; count++) await client.put(`k${count}`, value);
  const disk = bed.disks.get(1);
  disk?.fill();
  await using admin = await connectAdmin([bed.address(1)]);
  const save = (): Promise<unknown> => admin.saveSnapshot();
  const failure = await save().catch((error: unknown) => error);
  demand(
    isEngineError(failure, "DISK_FULL"),
    () => `the snapshot ended with ${failure}, expected DISK_FULL`,
  );
  demand((await client.getString("k7")) === value, () => "a read returned the wrong value");
  disk?.free();
  await save();
  await until("a write", () => works(() => client.put("k", "1")), 10_000);
  demand(bed.ends.length === 0, () => bed.ends.join("\n"));
  return "the snapshot failed with DISK_FULL, and succeeded once space was freed";
}

const scenario = (
  name: string,
  need: "mount" | "strace",
  run: () => Promise<string>,
): DiskScenario => ({ group: "disk-full", name, needs: [need], run });

export const fullDisks: readonly DiskScenario[] = [
  scenario("a single node's disk is full", "mount", fullDisk),
  scenario("the store fills its disk", "mount", storeFillsDisk),
  scenario("the leader's disk is full", "mount", fullLeader),
  scenario("no space for a snapshot", "mount", fullDuringSnapshot),
  scenario("a restart on a full disk", "mount", startOnFullDisk),
  scenario("a rename fails with ENOSPC", "strace", noSpaceAtRename),
];
