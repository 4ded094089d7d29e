import { existsSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { EngineError } from "@d-engine/core";

/** Node.js puts U+FFFD in place of bytes in arguments and variables that are not UTF-8. */
const garbled = /[\p{Cc}\ufffd]/u;

const names: Readonly<Record<string, string>> = {
  "\t": "a tab",
  "\n": "a newline",
  "\r": "a carriage return",
};

/**
 * Refuses to create a directory under a name that its user cannot have meant, as "C:\temp\new" is in
 * TOML, YAML and JavaScript. An empty store there would look like the loss of all data. Directories
 * that exist may have any name.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function refuseGarbledPath(directory: string): void {
  const full = resolve(directory);
  for (let path = full; garbled.test(path) && !existsSync(path); path = dirname(path)) {
    const [char] = garbled.exec(basename(path)) ?? [];
    if (char !== undefined) throw refusal(full, char);
    if (path === dirname(path)) return;
  }
}

function refusal(path: string, char: string): EngineError {
  const cause =
    char === "\ufffd"
      ? "bytes that are not UTF-8; save the script or file that sets it as UTF-8"
      : `${names[char] ?? "a control character"}; if a backslash has started an escape, use ` +
        "forward slashes, and otherwise remove the character";
  const message = `cannot create the directory ${JSON.stringify(path)}: its path contains ${cause}`;
  return new EngineError("INVALID_REQUEST", message);
}
