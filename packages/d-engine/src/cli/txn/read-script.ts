import { strangeCharacter } from "@d-engine/client/internal";
import { EngineError, isEngineError } from "@d-engine/core";
import { readJsonScript } from "./json-script.js";
import type { ScriptPart } from "./script.js";
import { readTextScript } from "./text-script.js";

/**
 * A transaction in either of its forms: what begins with a brace is JSON.
 *
 * @throws EngineError `INVALID_REQUEST` naming the line that cannot be read, or for a script without
 *   anything to do, which would succeed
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
    const message = `${error.message}; there is ${strange}`;
    throw new EngineError(error.code, message, { cause: error });
  }
}
