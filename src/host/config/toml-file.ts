import { parse, type TomlError } from "smol-toml";
import { strangeCharacter } from "../../platform/user-files/user-text.ts";
import { ConfigError, type ConfigProblem } from "./config-error.ts";
import { readConfigText } from "./config-text.ts";
import { findKey, type KeyMeaning } from "./find-key.ts";
import type { Given } from "./given.ts";
import { type KeyLines, keyLines, keyText } from "./toml-lines.ts";

/** Maximum table nesting depth, which exceeds that of any setting. */
const depthMax = 6;

/**
 * Reads a configuration file and resolves its keys. Values are validated later.
 *
 * @throws ConfigError with a single problem if the file is unreadable or not valid TOML
 */
export function readTomlFile(file: string): Given[] {
  return readToml(readConfigText(file, "TOML", "the file"), file);
}

/** Like `readTomlFile`, but parses `text`. `file` is used only in messages. */
export function readToml(text: string, file: string): Given[] {
  const found: Given[] = [];
  collect(parseToml(text, file), [], { file, lines: keyLines(text), found });
  return found;
}

interface Walk {
  readonly file: string;
  readonly lines: KeyLines;
  readonly found: Given[];
}

function collect(table: object, parents: readonly string[], walk: Walk): void {
  for (const [key, raw] of Object.entries(table)) {
    const path = [...parents, key];
    const text = keyText(path);
    const meaning = findKey(text);
    if (opens(meaning, raw, path.length)) collect(raw as object, path, walk);
    else walk.found.push(givenOf(text, raw, path, meaning, walk));
  }
}

/** Whether to descend into a table: true for sections and for non-empty unknown tables. */
function opens(meaning: KeyMeaning, raw: unknown, depth: number): boolean {
  if (!isTable(raw) || depth >= depthMax) return false;
  if (meaning.kind === "section") return true;
  return meaning.kind === "unknown" && Object.keys(raw).length > 0;
}

function isTable(raw: unknown): raw is object {
  return typeof raw === "object" && raw !== null && !Array.isArray(raw) && !(raw instanceof Date);
}

function givenOf(
  key: string,
  raw: unknown,
  path: readonly string[],
  meaning: KeyMeaning,
  { file, lines }: Walk,
): Given {
  const line = lines.lineOf(path);
  const source = line === undefined ? file : `${file}:${line}`;
  return { key, path: key, raw, text: false, origin: "file", source, meaning };
}

function parseToml(text: string, file: string): object {
  try {
    return parse(text, { integersAsBigInt: "asNeeded", maxDepth: 32 });
  } catch (error) {
    const { message, line, column } = error as TomlError;
    // The rest of the message quotes the line, which may contain a secret.
    const why = message.split("\n", 1)[0]!.replace(/^Invalid TOML document: /, "");
    const at = Number.isInteger(line) ? `:${line}:${column}` : "";
    const strange = strangeCharacter(text);
    if (strange === undefined)
      throw badFile(`${file}${at}`, `is not valid TOML (${why})`, "fix the syntax");
    const fix = "replace it with a plain space or quote, or remove it";
    throw badFile(`${file}${at}`, `is not valid TOML (${why}); it contains ${strange}`, fix);
  }
}

function badFile(source: string, problem: string, fix: string): ConfigError {
  const one: ConfigProblem = {
    key: "the file",
    value: undefined,
    origin: "file",
    source,
    problem,
    fix,
  };
  return new ConfigError([one]);
}
