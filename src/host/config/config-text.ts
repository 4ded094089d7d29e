import { readUserFileSync, UserFileError } from "../../platform/user-files/user-file.ts";
import { userText } from "../../platform/user-files/user-text.ts";
import { ConfigError } from "./config-error.ts";

/** Several hundred times the size of a file containing every setting. */
const bytesMax = 1024 * 1024;

/**
 * Reads the text of a configuration file. `key` is what errors call it.
 *
 * @throws ConfigError with a single problem if the file is unreadable or not text
 */
export function readConfigText(path: string, syntax: "TOML" | "YAML", key: string): string {
  const what = `a ${syntax} configuration file`;
  // Like etcd, `etcd serve` reads its file once, so it can take a pipe.
  const refusesPipes = syntax === "TOML";
  try {
    return readUserFileSync(path, { what, bytesMax, refusesPipes, parse: userText });
  } catch (error) {
    if (!(error instanceof UserFileError)) throw error;
    const { problem, fix } = error;
    throw new ConfigError([{ key, value: undefined, origin: "file", source: path, problem, fix }]);
  }
}
