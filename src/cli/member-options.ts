import { type Command, InvalidArgumentError, Option } from "commander";
import { readOwnId } from "./node-ids.ts";

/** Adds the flags that identify the member and cluster of a new data directory. */
export function addMemberOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--node-id <id|auto>", "id of this member")
        .argParser(readOwnId)
        .default(1, "1, or auto with a pattern"),
    )
    .option(
      "--initial-cluster <id=host:port,...|pattern>",
      "all members of the new cluster (default: only this one, at 127.0.0.1:9081)",
    )
    .addOption(
      new Option(
        "--cluster-token <text>",
        "distinguishes several clusters restored from the same file",
      ).argParser(readToken),
    );
}

/** Returns the node ID if it was set explicitly, otherwise `undefined`. */
export function givenNodeId<Id>(
  command: Command,
  { nodeId }: { readonly nodeId?: Id },
): Id | undefined {
  return command.getOptionValueSource("nodeId") === "default" ? undefined : nodeId;
}

function readToken(text: string): string {
  if (text !== "") return text;
  throw new InvalidArgumentError("It must not be empty.");
}
