import { strangeCharacter } from "@d-engine/client/internal";
import { EngineError, isEngineError } from "@d-engine/core";
import { readJsonScript } from "./json-script.js";
import type { ScriptPart } from "./script.js";
import { readTextScript } from "./text-script.js";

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
