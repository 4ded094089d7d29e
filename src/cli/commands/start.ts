import type { Command } from "commander";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import type { RunNodeOptions } from "../run-node.ts";
import { addSettingFlags } from "../setting-flags.ts";

const EXAMPLES = `
Examples:
  d-engine start
  d-engine start --data-dir /var/lib/d-engine --listen 0.0.0.0:9081 --advertise 10.0.0.1:9081
  d-engine start --log-level info 2> node.log
  d-engine start --initial-cluster "10.0.0.{1..3}:9081"
  d-engine start --data-dir ./data-4 --node-id 4 --advertise 10.0.0.4:9081 \\
    --join 10.0.0.1:9081,10.0.0.2:9081

  d-engine start --config node.toml

These are the most common settings. Every other setting has a flag, too: see "d-engine config defaults".
Flags that end in -ms also take a unit, such as 30s.

Ctrl-C or SIGTERM stops the node cleanly; a second signal exits immediately.`;

/** The shell expands an unquoted pattern into extra arguments, which `start` rejects. */
function withQuotesHint(message: string): string {
  return message.replace(
    /too many arguments .*/,
    '$& Quote the pattern, as in --initial-cluster "node-{1..3}:9081".',
  );
}

export function addStartCommand(program: Command, io: CliIo, finish: Finish): void {
  addSettingFlags(program.command("start").description("run a node until you stop it"))
    .option("--json", "print one JSON object per line", false)
    .addHelpText("after", EXAMPLES)
    .configureOutput({ outputError: (text, write) => write(withQuotesHint(text)) })
    .action((options: RunNodeOptions) =>
      finish("serves", options, async () => {
        // Import lazily so that other commands do not pay for loading the node.
        const { runNode } = await import("../run-node.ts");
        return await runNode(options, io);
      }),
    );
}
