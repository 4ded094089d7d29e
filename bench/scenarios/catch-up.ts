import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { freeAddresses } from "@d-engine/harness";
import type { Measurement } from "../judge/figures.js";
import { cpuMicros } from "../machine/cpu-time.js";
import {
  type NodeProcess,
  type NodeSetup,
  type NodeStatus,
  nodeProcess,
  withProcess,
} from "../snapshot/node-requests.js";
import { measureReferences } from "../snapshot/references.js";
import type { Scenario, ScenarioContext } from "./scenario.js";

const catchUpValueBytes = 1024;
const pollMs = 50;

/** An empty learner joins two voters that have compacted their logs. */
export const catchUp: Scenario = {
  title: "A learner that needs a snapshot",
  beside: "a synced write of the same size, and TCP and gRPC on loopback",
  run: async (context) => {
    const { folder, scale } = context;
    const { segmentBytes } = scale;
    const [first, second, third] = await freeAddresses(3);
    const initialCluster = `1=${first},2=${second}`;
    const voters = [nodeProcess("node-1"), nodeProcess("node-2")];
    try {
      await Promise.all(
        voters.map((voter, at) => {
          const nodeId = at + 1;
          const dataDir = join(folder, `node-${nodeId}`);
          return voter.ask({
            kind: "start",
            setup: { dataDir, nodeId, initialCluster, segmentBytes },
          });
        }),
      );
      const leader = (await statusOf(voters[0]!)).isLeader ? voters[0]! : voters[1]!;
      const bytes = await fillAndSave(leader, context);
      const setup = { nodeId: 3, listen: third!, join: `${first},${second}`, segmentBytes };
      return await measureJoin({ ...setup, dataDir: join(folder, "node-3") }, leader, {
        ...{ voters, bytes, context },
      });
    } finally {
      for (const voter of voters) voter.kill();
    }
  },
};

async function fillAndSave(
  leader: NodeProcess,
  { scale, progress }: ScenarioContext,
): Promise<number> {
  const keys = Math.ceil(scale.catchUpBytes / catchUpValueBytes);
  progress(`writing ${keys} keys of ${catchUpValueBytes} bytes to two voters`);
  await leader.ask({ kind: "fill", keys, valueBytes: catchUpValueBytes });
  const { bytes = 0 } = await leader.ask({ kind: "save" });
  while ((await statusOf(leader)).logPurges === 0) await pause(pollMs);
  return bytes;
}

async function measureJoin(
  setup: NodeSetup,
  leader: NodeProcess,
  given: { voters: readonly NodeProcess[]; bytes: number; context: ScenarioContext },
) {
  const { voters, bytes, context } = given;
  context.progress("measuring the references: disk, TCP and gRPC on loopback");
  const references = await measureReferences(context.folder, bytes);
  context.progress("adding a learner");
  const before = await Promise.all(voters.map(statusOf));
  const cpuBefore = cpuMicros([leader.pid]);
  const { join: joined, serveCpuMs } = await withProcess("node-3", (learner) =>
    learner.ask({ kind: "start", setup }),
  );
  const cpuAfter = cpuMicros([leader.pid]);
  const after = await Promise.all(voters.map(statusOf));
  const roleChanges = after.reduce((sum, each, at) => {
    return sum + each.roleChanges - before[at]!.roleChanges;
  }, 0);
  const { transferMs, servesMs, blockMs } = joined!;
  const row = (subject: string, figures: { ms: number }): Measurement => ({
    ...{ what: "catching up", subject, repetitions: [figures] },
  });
  const mebibytes = (count: number) => `${Math.round(count / 2 ** 20)} MiB`;
  const leaderCpuMs = ((cpuAfter ?? Number.NaN) - (cpuBefore ?? Number.NaN)) / 1000;
  const at = voters.indexOf(leader);
  return {
    references: ["synced write of one file"],
    measurements: [
      row("synced write of one file", { ms: references.diskMs }),
      row("TCP on loopback", { ms: references.tcpMs }),
      row("gRPC on loopback", { ms: references.grpcMs }),
      row("the learner has it on its disk", { ms: transferMs }),
      row("the learner serves reads", { ms: servesMs }),
    ],
    notes: [
      `${mebibytes(bytes)}; CPU time: leader ${leaderCpuMs.toFixed(0)} ms, learner ${(serveCpuMs ?? Number.NaN).toFixed(0)} ms.`,
      `Leader memory: ${mebibytes(before[at]!.rssMax)} before, peak ${mebibytes(after[at]!.rssMax)}. Role changes: ${roleChanges}. Longest stall on the learner: ${blockMs.toFixed(0)} ms.`,
    ],
  };
}

async function statusOf(node: NodeProcess): Promise<NodeStatus> {
  const { status } = await node.ask({ kind: "status" });
  if (status === undefined) throw new Error(`${node.name} returned no status`);
  return status;
}
