import type { Command } from "commander";
import type { Compacted, CompactOptions } from "../../client/api/admin/space-types.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { readRevision } from "../numbers.ts";
import { addRemoteOptions, type RemoteOptions, withClientAndAdmin } from "../remote-options.ts";
import { shownBytes } from "../space/space-output.ts";

const EXAMPLES = `
Examples:
  d-engine compact --data-dir ./data
  d-engine compact 1200

Values that were overwritten or deleted before the revision can no longer be read or watched.
Current values are kept. The leader also compacts automatically when the history is large or old.

The node then rewrites sparse page files, and removes snapshots, the old log and spare files.
It keeps serving meanwhile. That may take ten minutes, unless you give --timeout. In a cluster, this
frees the disk of the first endpoint, so run the command for each member.`;

const KEPT_FOR = {
  member: "a member that has not caught up",
  backup: "the backup, which continues from the last write that it has uploaded",
  setting: "the setting log_tail_bytes",
} as const;

export function addCompactCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("compact")
    .description("delete the history, and return unused disk space to the file system")
    .argument("[revision]", "the oldest revision to keep (default: the current one)", readRevision);
  addRemoteOptions(command)
    .addHelpText("after", EXAMPLES)
    .action((revision: number | undefined, options: RemoteOptions) => {
      const isTimed = command.getOptionValueSource("timeout") !== "default";
      const asked = { revision, ...(isTimed && { timeoutMs: options.timeout }) };
      return finish("writes", options, () => compact(asked, options, io));
    });
}

async function compact(
  asked: CompactOptions,
  options: RemoteOptions,
  io: CliIo,
): Promise<ExitCode> {
  const result = await withClientAndAdmin(options, (_, admin) => admin.compact(asked));
  const lines = [`ok, the oldest revision is ${result.oldestRevision}`, ...sizeLines(result)];
  io.out(`${options.json ? JSON.stringify(result) : lines.join("\n")}\n`);
  return EXIT.ok;
}

function sizeLines({ nodeId, bytesBefore, bytesAfter, logKeptFor }: Compacted): readonly string[] {
  if (bytesBefore === 0) return [];
  const sizes = `took ${shownBytes(bytesBefore)}, and now takes ${shownBytes(bytesAfter)}`;
  const kept = logKeptFor === undefined ? [] : [`some log stays for ${KEPT_FOR[logKeptFor]}`];
  return [`the directory of node ${nodeId} ${sizes}`, ...kept];
}
