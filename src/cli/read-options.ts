import { type Command, Option } from "commander";
import type { Consistency } from "../client/api/client-types.ts";

export interface ReadCommandOptions {
  readonly consistency?: Consistency;
}

export function addConsistencyOption(command: Command): Command {
  return command.addOption(
    new Option(
      "-c, --consistency <level>",
      "read consistency (default: the server's setting)",
    ).choices(["linearizable", "lease", "eventual"]),
  );
}

/** Returns the `consistency` option, or an empty object if the flag is not set. */
export function consistencyOption({ consistency }: ReadCommandOptions): ReadCommandOptions {
  return consistency === undefined ? {} : { consistency };
}
