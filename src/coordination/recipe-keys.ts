import { EngineError } from "../base/errors.ts";

/** Prefix of all coordination keys, which keeps them apart from application keys. */
export const recipesRoot = "_coordination/";

/** Leaves room within the maximum key length for the suffix that is appended to the name. */
const nameCharsMax = 400;

/**
 * Returns the key prefix of a named lock, election or other recipe: `_coordination/FOLDER/NAME/`.
 * These prefixes never nest, because every character of the name except letters, digits and
 * `-_.!~*'()` is escaped, including slashes.
 *
 * @throws EngineError `INVALID_REQUEST` if the name is empty, too long, or not valid Unicode
 */
export function recipePrefix(folder: string, name: string, kind = folder): string {
  if (typeof name !== "string" || name === "") {
    const got = name === "" ? "an empty one" : typeof name;
    throw new EngineError("INVALID_REQUEST", `the name of a ${kind} must be a string, got ${got}`);
  }
  const escaped = escapedName(kind, name);
  if (escaped.length <= nameCharsMax) return `${recipesRoot}${folder}/${escaped}/`;
  throw new EngineError(
    "INVALID_REQUEST",
    `the name of the ${kind} is ${escaped.length} bytes long when escaped; the limit is ${nameCharsMax}`,
  );
}

function escapedName(kind: string, name: string): string {
  try {
    return encodeURIComponent(name);
  } catch (cause) {
    const what = `the name of the ${kind} contains an unpaired surrogate`;
    throw new EngineError("INVALID_REQUEST", what, { cause });
  }
}
