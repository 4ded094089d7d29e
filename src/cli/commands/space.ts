import { type Command, Option } from "commander";
import type { SpaceReport } from "../../client/api/admin/space-types.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { readCount } from "../numbers.ts";
import { addRemoteOptions, type RemoteOptions, withAdmin } from "../remote-options.ts";
import {
  adviceLines,
  contentLines,
  counted,
  jsonSpace,
  labeled,
  shownBytes,
  totalLines,
} from "../space/space-output.ts";

interface SpaceCommandOptions extends RemoteOptions {
  readonly limit: number;
}

const EXAMPLES = `
Examples:
  d-engine space --data-dir ./data
  d-engine space cache/ --data-dir ./data
  d-engine space _coordination/jobs/mails/ --json

Without a prefix, splits the data directory into parts that add up to what du shows. Keys are grouped
up to their next "/" or ":", and a size counts keys and values. Requires permission to read all keys
with the prefix. For a store with many millions of keys, raise --timeout.`;

export function addSpaceCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("space")
    .description("show what takes up the data directory, and the largest prefixes and queues")
    .argument("[prefix]", "default: all keys", "")
    .addOption(
      new Option("--limit <n>", "maximum number of prefixes, and of queues")
        .argParser(readCount)
        .default(20),
    );
  addRemoteOptions(command)
    .addHelpText("after", EXAMPLES)
    .action((prefix: string, options: SpaceCommandOptions) =>
      finish("reads", options, () => space(prefix, options, io)),
    );
}

async function space(prefix: string, options: SpaceCommandOptions, io: CliIo): Promise<ExitCode> {
  const { limit, timeout: timeoutMs } = options;
  const report = await withAdmin(options, (admin) => admin.space({ prefix, limit, timeoutMs }));
  const lines = options.json
    ? [JSON.stringify(jsonSpace(report))]
    : linesOf(report, prefix, options);
  io.out(`${lines.join("\n")}\n`);
  return EXIT.ok;
}

function linesOf(report: SpaceReport, prefix: string, options: RemoteOptions): readonly string[] {
  const { contents, directory } = report;
  const parts = contents === undefined ? [] : contentLines(contents);
  if (prefix === "") return [...totalLines(report), ...parts, ...adviceLines(directory, options)];
  const { keys = 0, bytes = 0 } = contents ?? {};
  return [labeled("total", `${shownBytes(bytes)} in ${counted(keys, "key")}`), ...parts];
}
