import { DiskBed, until } from "./disk-bed.js";
import { LoadOnDisks } from "./load-on-disks.js";
import { type DiskScenario, demand } from "./scenario.js";

/** So short that every few dozen writes need another segment. */
const shortSegments = ["--segment-bytes", "65536", "--value-bytes-max", "16384"];

/**
 * One system call of the leader fails once; all later ones would succeed. The node must not believe
 * them: it ends, others go on, and what was acknowledged is there, also on the node when it is back.
 */
async function failsOnce(nodes: 1 | 3, calls: string): Promise<string> {
  await using bed = await DiskBed.start({ nodes, args: shortSegments });
  const { leader } = bed;
  await using load = new LoadOnDisks(await bed.connect(), 2);
  load.start(4);
  const moreWrites = async (when: string): Promise<void> => {
    const before = load.count;
    await until(`writes ${when}`, () => load.count > before + 50);
  };
  await moreWrites("before");
  const process = bed.cluster.process(leader);
  demand(process !== undefined, () => "the leader does not run");
  const tampering = await bed.tamper(leader, calls, "error=EIO:when=1");
  const exit = await process.exited;
  await tampering[Symbol.asyncDispose]();
  demand(exit.code === 1, () => `it ended with ${exit.signal ?? exit.code}, not with code 1`);
  const last = process.output.split("\n").at(-1) ?? "";
  demand(/"code":"STORAGE_IO_ERROR".* failed: EIO; the node stops/.test(last), () => {
    return `its last line does not say why: ${last}`;
  });
  if (nodes === 3) await moreWrites("of the others");
  await bed.startNode(leader);
  await moreWrites("after its return");
  await load.verify();
  demand(bed.ends.length === 1, () => `${bed.ends.length} nodes ended: ${bed.ends.join("\n")}`);
  return `it ended with code 1; ${load.count} writes acknowledged, none lost`;
}

const scenario = (name: string, nodes: 1 | 3, calls: string, quick: boolean): DiskScenario => ({
  number: 55,
  name,
  needs: ["strace"],
  quick,
  run: () => failsOnce(nodes, calls),
});

export const failedWrites: readonly DiskScenario[] = [
  scenario("a write of the leader's log fails once", 3, "pwrite64", true),
  scenario("a write fails once, one node", 1, "pwrite64", false),
  scenario("a sync of the next segment fails once", 3, "fsync,fdatasync", false),
  scenario("a rename fails once", 3, "rename", false),
];
