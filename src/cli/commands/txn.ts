import type { Command } from "commander";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import { addRemoteOptions } from "../remote-options.ts";
import { runTxn, type TxnCommandOptions } from "../run-txn.ts";

const EXAMPLES = `
Examples:
  d-engine txn script.txt
  printf 'missing("owner")\\n\\nput owner me\\n\\nget owner\\n' | d-engine txn
  echo '{"then": [{"kind": "put", "key": "a", "value": "1"}]}' | d-engine txn --json

A script has three parts, separated by blank lines: comparisons, what to do if all of them match, and
what to do otherwise. Lines that start with # are comments.

  value("config/owner") = "me"      also !=, <, >; and version, create, mod, lease with a number
  exists("config/rate")             or missing("…")

  put config/rate 200 --ttl 30s     same syntax as the put, del and get commands
  del config/old/ --prefix

  get config/ --prefix

Put words with spaces in quotes. Double quotes allow \\n, \\t, \\\\, \\" and \\xNN. A script can also be
JSON as in the API, {"if": […], "then": […], "else": […]}, with bytes as {"base64": "…"}. The steps run
atomically, at one revision. The exit code is 3 if the comparisons did not match.

A get step prints one page, and says how many of its keys that is. If the step is too large to return
any of them, a warning says so, and with --json its "entries" is null.`;

export function addTxnCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("txn")
    .description("compare keys, then read and write several keys atomically")
    .argument("[file]", "script file; - reads the script from standard input", "-");
  addRemoteOptions(command)
    .addHelpText("after", EXAMPLES)
    .action((file: string, options: TxnCommandOptions) =>
      finish("writes", options, () => runTxn(file, options, io)),
    );
}
