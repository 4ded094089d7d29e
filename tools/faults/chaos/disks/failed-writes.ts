import { WriteLoad } from "../clients/write-load.ts";
import { DiskBed, until } from "./disk-bed.ts";
import { type DiskScenario, demand } from "./scenario.ts";

/** Segments so small that a new one is needed every few dozen writes. */
const shortSegments = ["--segment-bytes", "65536", "--value-bytes-max", "16384"];
/** Checkpoints sync and rename too, but a node survives their failure, so the fault must miss them. */
const nextSegment = "log/prepare.tmp";

/**
 * One system call fails once on the leader. The node must not trust later successful calls, so it
 * exits and the others continue. Every acknowledged write must survive, including on the restarted
 * node.
 */
async function failsOnce(nodes: 1 | 3, calls: string, file?: string): Promise<string> {
  await using bed = await DiskBed.start({ nodes, args: shortSegments });
  const { leader } = bed;
  await using load = new WriteLoad("load", await bed.connect(), 2);
  load.start(4);
  const moreWrites = async (when: string): Promise<void> => {
    const before = load.acknowledged;
    await until(`writes ${when}`, () => load.acknowledged > before + 50);
  };
  await moreWrites("before");
  const process = bed.cluster.process(leader);
  demand(process !== undefined, () => "the leader is not running");
  const tampering = await bed.tamper(leader, calls, "error=EIO:when=1", file);
  await until("the node to exit", () => bed.ends.length > 0, 60_000);
  const exit = await process.exited;
  await tampering[Symbol.asyncDispose]();
  demand(
    exit.status === 1,
    () => `the node exited with ${exit.signal ?? exit.status}, expected code 1`,
  );
  const last = process.output.split("\n").at(-1) ?? "";
  demand(/"code":"STORAGE_IO_ERROR".* failed: EIO; the disk cannot be trusted/.test(last), () => {
    return `the node's last line does not give the reason: ${last}`;
  });
  if (nodes === 3) await moreWrites("on the remaining nodes");
  await bed.startNode(leader);
  await moreWrites("after the restart");
  await load.verify();
  demand(bed.ends.length === 1, () => `${bed.ends.length} nodes exited: ${bed.ends.join("\n")}`);
  return `exited with code 1; ${load.acknowledged} writes acknowledged, none lost`;
}

const scenario = (name: string, nodes: 1 | 3, calls: string, file?: string): DiskScenario => ({
  group: "io-errors",
  name,
  needs: ["strace"],
  run: () => failsOnce(nodes, calls, file),
});

export const failedWrites: readonly DiskScenario[] = [
  scenario("a log write fails once on the leader", 3, "pwrite64"),
  scenario("a log write fails once on a single node", 1, "pwrite64"),
  scenario("syncing the next segment fails once", 3, "fsync,fdatasync", nextSegment),
  scenario("a rename fails once", 3, "rename", nextSegment),
];
