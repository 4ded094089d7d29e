import { type Command, Option } from "commander";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import { addKeyOptions } from "../key-options.ts";
import { readCount, readRevision } from "../numbers.ts";
import { addRemoteOptions } from "../remote-options.ts";
import { runWatch, type WatchCommandOptions } from "../run-watch.ts";

const EXAMPLES = `
Examples:
  d-engine watch greeting
  d-engine watch config/ --prefix --prev-kv
  d-engine watch "" --prefix --rev 1200 --json
  d-engine watch lock/report --only delete --count 1

Prints one line per change, with tab-separated fields: put or delete, the revision, the key, the value,
and with --prev-kv the previous value. Values are escaped as in scan. If the node fails, the watch resumes
on another node without missing or repeating a change. The exit code is 0 when you stop it.`;

export function addWatchCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("watch")
    .description("watch a key, or all keys with a prefix or in a range, for changes")
    .argument("<key>");
  addKeyOptions(command)
    .addOption(
      new Option("--rev <n>", "start at this revision (default: now)").argParser(readRevision),
    )
    .option("--prev-kv", "also print the previous value", false)
    .addOption(
      new Option("--only <kind>", "print only changes of this kind").choices(["put", "delete"]),
    )
    .option(
      "--progress",
      "print the starting revision, then the revision reached so far every second while " +
        "there are no changes",
      false,
    )
    .addOption(new Option("--count <n>", "stop after this many changes").argParser(readCount));
  addRemoteOptions(command)
    .addHelpText("after", EXAMPLES)
    .action((key: string, options: WatchCommandOptions) =>
      finish("reads", options, () => runWatch(key, options, io)),
    );
}
