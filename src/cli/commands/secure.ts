import type { Command } from "commander";
import type { CliIo } from "../cli-io.ts";
import { directoryOption } from "../directory-option.ts";
import type { Finish } from "../finish.ts";
import { timeoutOption } from "../remote-options.ts";
import type { SecureOptions } from "../secure/run-secure.ts";

const EXAMPLES = `
Examples:
  d-engine secure 10.0.0.1:9081 10.0.0.2:9081 10.0.0.3:9081 --data-dir ./data --out secrets

The command opens no port. Programs that open the data directory keep their access, but clients
that connect over the network need a login from now on.

To renew the certificates or to add an address at the end, run it again with the same --out.
It keeps the certificate authority and the cluster secret.`;

export function addSecureCommand(program: Command, io: CliIo, finish: Finish): void {
  const required = (flags: string, description: string) =>
    directoryOption(flags, description).makeOptionMandatory();
  program
    .command("secure")
    .description("turn on authentication, and write certificates and settings for each machine")
    .argument("<host:port...>", "addresses of node 1, node 2 and so on, even if they come later")
    .addOption(required("--data-dir <path>", "data directory on this machine"))
    .addOption(required("--out <path>", "folder to write the files to"))
    .addOption(
      directoryOption(
        "--install-dir <path>",
        "folder in which each machine will keep its files",
      ).default("/etc/d-engine"),
    )
    .addOption(timeoutOption())
    .option("--json", "print JSON", false)
    .addHelpText("after", EXAMPLES)
    .action((addresses: readonly string[], options: SecureOptions) =>
      finish("writes", options, async () => {
        const { runSecure } = await import("../secure/run-secure.ts");
        return await runSecure(addresses, options, io);
      }),
    );
}
