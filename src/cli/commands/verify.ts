import type { Command } from "commander";
import { isEngineError } from "../../base/errors.ts";
import type { ClusterAdmin, VerifiedMember } from "../../client/api/admin/cluster-admin.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { addRemoteOptions, type RemoteOptions, withAdmin } from "../remote-options.ts";
import { nodeReports } from "../status/cluster-warnings.ts";
import { readTls } from "../tls-options.ts";

const EXAMPLES = `
Every member hashes its data as of the same log entry, while reads and writes continue. The exit
code is 3 if the hashes differ, and 1 if a member could not be compared. A member that differs from
the majority stops serving and copies the data from the others; an embedded engine does so at its
next start.

Examples:
  d-engine verify
  d-engine verify --endpoints 10.0.0.1:9081 --timeout 5m`;

/** Hashing a large store takes longer than other calls. */
const timeoutMs = 60_000;
/** How long to wait for the status of a member that the leader cannot reach. */
const askMs = 1_000;

interface CheckedMember extends VerifiedMember {
  /** Set if the node at the member's address belongs to another cluster. */
  readonly otherClusterId?: string;
}

export function addVerifyCommand(program: Command, io: CliIo, finish: Finish): void {
  const verify = program
    .command("verify")
    .description("check that all members have the same data")
    .addHelpText("after", EXAMPLES);
  addRemoteOptions(verify, timeoutMs).action((options: RemoteOptions) =>
    finish("reads", options, async () => {
      return await withAdmin(options, async (admin) => {
        const { index, members } = await admin.verify();
        return report(index, await withOtherClusters(members, admin, options, io), options, io);
      });
    }),
  );
}

/** The leader reports a node of another cluster as unreachable, so ask such members directly. */
export async function withOtherClusters(
  members: readonly VerifiedMember[],
  admin: ClusterAdmin,
  options: RemoteOptions,
  io: CliIo,
): Promise<readonly CheckedMember[]> {
  if (!members.some(({ missing }) => missing === "unreachable")) return members;
  const connection = { timeoutMs: askMs, ...(await readTls(options)) };
  try {
    const limit = { timeoutMs: askMs };
    const [own, listed] = await Promise.all([admin.status(limit), admin.members(limit)]);
    const checked = members.map(async (member) => {
      const address = listed.members.find(({ id }) => id === member.id)?.address;
      if (member.missing !== "unreachable" || !address) return member;
      const otherClusterId = (await nodeReports([address], connection))[0]?.clusterId;
      const isOther = otherClusterId && own.clusterId && otherClusterId !== own.clusterId;
      return isOther ? { ...member, otherClusterId } : member;
    });
    return await Promise.all(checked);
  } catch (error) {
    if (!isEngineError(error)) throw error;
    // The comparison has succeeded, and must be shown even without this detail.
    io.err(
      `warning: cannot tell whether a silent node belongs to another cluster: ${error.message}`,
    );
    return members;
  }
}

function report(
  index: number,
  members: readonly CheckedMember[],
  { json }: RemoteOptions,
  io: CliIo,
): ExitCode {
  const differs = new Set(members.flatMap(({ hash }) => hash ?? [])).size > 1;
  const isPartial = members.some(({ hash }) => hash === undefined);
  const result = differs ? "different" : isPartial ? "incomplete" : "equal";
  const lines = [...members.map(memberLine), `${SUMMARIES[result]} at log entry ${index}`];
  io.out(`${json ? JSON.stringify({ result, index, members }) : lines.join("\n")}\n`);
  return differs ? EXIT.negative : isPartial ? EXIT.failed : EXIT.ok;
}

function memberLine({ id, hash, missing = "unfinished", otherClusterId }: CheckedMember): string {
  if (otherClusterId) return `node ${id}  belongs to another cluster, ${otherClusterId}`;
  return `node ${id}  ${hash ?? REASONS[missing]}`;
}

const SUMMARIES = {
  equal: "ok, all members have the same data",
  incomplete: "not all members could be compared; the others have the same data",
  different: "the members have different data",
} as const;

const REASONS = {
  unreachable: "does not respond",
  otherVersion: "runs a version that cannot be compared with the leader's",
  unfinished: "has not finished; try a longer --timeout",
} as const;
