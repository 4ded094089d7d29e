import { EngineError, isEngineError } from "../../base/errors.ts";
import { strangeCharacter } from "../../platform/user-files/user-text.ts";
import { compareOfLine } from "./compare-line.ts";
import { readJsonScript } from "./json-script.ts";
import { type ScriptPart, scriptError } from "./script.ts";
import { stepOfLine } from "./step-line.ts";

const sections = ["if", "then", "else"] as const;

/**
 * Parses a transaction script, as JSON if it starts with a brace and as text otherwise.
 *
 * @throws EngineError `INVALID_REQUEST` with the number of the invalid line, or if the script is
 *   empty, since it would otherwise succeed silently
 */
export function readScript(text: string): readonly ScriptPart[] {
  const parts = partsOf(text);
  if (parts.length > 0) return parts;
  throw new EngineError("INVALID_REQUEST", "the script has no steps and no comparisons");
}

function partsOf(text: string): readonly ScriptPart[] {
  try {
    return text.trimStart().startsWith("{") ? readJsonScript(text) : readTextScript(text);
  } catch (error) {
    const strange = strangeCharacter(text);
    if (!isEngineError(error) || strange === undefined) throw error;
    const message = `${error.message}; the script contains ${strange}`;
    throw new EngineError(error.code, message, { cause: error });
  }
}

/**
 * Parses the script format of `etcdctl txn`: comparisons, success steps and failure steps,
 * separated by blank lines. Lines that start with `#` are comments.
 */
function readTextScript(text: string): ScriptPart[] {
  const parts: ScriptPart[] = [];
  let at = 0;
  for (const [index, written] of text.split(/\r?\n/).entries()) {
    const line = index + 1;
    const content = written.trim();
    if (content.startsWith("#")) continue;
    if (content === "") at += 1;
    else parts.push(partOf(content, line, sections[at]));
  }
  return parts;
}

function partOf(text: string, line: number, part: (typeof sections)[number] | undefined) {
  switch (part) {
    case "if":
      return { line, part, condition: compareOfLine(text, line) };
    case "then":
    case "else":
      return { line, part, step: stepOfLine(text, line) };
    default:
      throw scriptError(
        line,
        "a transaction has three parts separated by blank lines: comparisons, then, else",
      );
  }
}
