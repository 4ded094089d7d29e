import { shellWord } from "../base/shell-word.ts";
import { type Rescue, rescueDirectory } from "../member/server/repair/rescue-directory.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { requireOwner } from "./require-owner.ts";

export interface RescueCommandOptions {
  readonly dataDir: string;
  readonly acceptDataLoss: boolean;
  readonly json: boolean;
}

/** Makes a stopped member the only member of a new cluster. Repeating it changes nothing. */
export async function rescue(options: RescueCommandOptions, io: CliIo): Promise<ExitCode> {
  const { dataDir, acceptDataLoss, json } = options;
  await requireOwner(dataDir, "rescue");
  const done = await rescueDirectory(dataDir, { acceptDataLoss });
  if (json) {
    const { kind, identity, ...facts } = done;
    const { nodeId, clusterId } = identity;
    const rescued = kind === "rescued";
    io.out(`${JSON.stringify({ dataDir, rescued, nodeId, clusterId, ...facts })}\n`);
  } else if (done.kind === "unchanged") {
    io.out(`ok, nothing to do: node ${done.identity.nodeId} is the only member of its cluster\n`);
  } else {
    io.out(`ok, ${[...rescueLines(dataDir, done), ...nextSteps(dataDir, done)].join("\n")}\n`);
  }
  return EXIT.ok;
}

type Rescued = Extract<Rescue, { kind: "rescued" }>;

/** Describes what a rescue has done, one fact per line. */
export function rescueLines(dataDir: string, done: Rescued): readonly string[] {
  const { identity, last, unconfirmedEntries, formerMembers, keptIn } = done;
  const lines = [
    `${dataDir} is node ${identity.nodeId}, the only member of the new cluster ${identity.clusterId}`,
    `it has all entries up to ${last.index} of term ${last.term}` +
      (unconfirmedEntries > 0 ? `, ${unconfirmedEntries} of them not known to be committed` : ""),
    `the old files are in ${dataDir}/${keptIn}`,
  ];
  if (done.lostKeys !== undefined) lines.push(`${done.lostKeys} keys in damaged pages are lost`);
  if (formerMembers.length > 0) {
    const ids = formerMembers.join(", ");
    lines.push(`never start node ${ids} on an old directory: the old cluster could run on`);
  }
  return lines;
}

function nextSteps(dataDir: string, { identity }: Rescued): readonly string[] {
  const own = identity.bootstrap.members[0]?.address || "HOST:PORT";
  return [
    "start this node with its usual settings, or with:",
    `  d-engine start --data-dir ${shellWord(dataDir)} --listen ${own}`,
    "then restart the clients, and start the others on empty directories, without --initial-cluster:",
    `  d-engine start --data-dir DIR --node-id ID --listen HOST:PORT --join ${own}`,
    'with authentication, run "d-engine member add" for each first',
    'with etcd serve, use "etcdctl member add" and --initial-cluster-state existing',
  ];
}
