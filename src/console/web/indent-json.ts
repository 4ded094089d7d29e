/** A string, a bracket or separator, or a number or literal. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|[^\s"[\]{},:]+/g;
/** The size of the output grows with the square of the depth. */
const depthMax = 64;

/**
 * Indents JSON text and copies every token as written. Parsing it would round large numbers, drop
 * repeated names and reorder others. Returns `undefined` if the text is invalid or nested too deeply.
 */
export function indentJson(text: string): string | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let result = "";
  let depth = 0;
  let previous = "";
  for (const [token] of text.matchAll(TOKEN)) {
    const isFirst = previous === "{" || previous === "[";
    const closes = token === "}" || token === "]";
    if (closes) depth -= 1;
    if (previous === "," || isFirst !== closes) result += `\n${"  ".repeat(depth)}`;
    result += token === ":" ? ": " : token;
    if (token === "{" || token === "[") depth += 1;
    if (depth > depthMax) return undefined;
    previous = token;
  }
  return result;
}
