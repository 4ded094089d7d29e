import { InvalidArgumentError, Option } from "commander";
import { isEngineError } from "../base/errors.ts";
import { directoryPath } from "../host/start-config.ts";

/** Creates a flag that takes a directory as a path or a `file:` URL. */
export function directoryOption(flags: string, description: string): Option {
  return new Option(flags, description).argParser(readDirectory);
}

function readDirectory(text: string): string {
  // An unset variable, as in --data-dir "$DATA", must not mean the working directory.
  if (text === "") throw new InvalidArgumentError("It is empty; use . for the working directory.");
  try {
    return directoryPath(text);
  } catch (error) {
    if (!isEngineError(error, "INVALID_REQUEST")) throw error;
    if (error.cause === undefined)
      throw new InvalidArgumentError(`${error.message.replace("dataDir", "It")}.`);
    throw new InvalidArgumentError(
      "It must be a path, or a file: URL of this machine such as file:///var/lib/app.",
    );
  }
}
