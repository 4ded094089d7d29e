import { scriptError } from "./script.ts";

const word = /\s*(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|([^\s"']+))(?=\s|$)/y;
const escapes = /\\(?:x([0-9a-fA-F]{2})|(.))/g;
const short: Readonly<Record<string, string>> = { n: "\n", t: "\t", "\\": "\\", '"': '"' };

/**
 * Splits a line into words. Single quotes are literal; double quotes support the escapes that the
 * CLI prints.
 *
 * @throws EngineError `INVALID_REQUEST` with the line number, for an unclosed quote or a non-text
 *   byte
 */
export function wordsOf(text: string, line: number): string[] {
  const words: string[] = [];
  const rest = text.trimEnd();
  word.lastIndex = 0;
  while (word.lastIndex < rest.length) {
    const at = word.lastIndex;
    const match = word.exec(rest);
    if (match === null) {
      throw scriptError(line, `cannot parse ${rest.slice(at).trim()}; is a quote missing?`);
    }
    const [, double, single, bare] = match;
    words.push(double === undefined ? (single ?? bare ?? "") : unescaped(double, line));
  }
  return words;
}

function unescaped(text: string, line: number): string {
  return text.replace(escapes, (whole, hex: string | undefined, char = "") => {
    const code = hex === undefined ? undefined : Number.parseInt(hex, 16);
    const meant = code === undefined ? short[char] : asciiOf(code);
    if (meant !== undefined) return meant;
    if (code === undefined) throw scriptError(line, `unknown escape sequence ${whole}`);
    throw scriptError(line, `${whole} is not text; use a JSON script with {"base64": "…"}`);
  });
}

function asciiOf(code: number): string | undefined {
  return code < 0x80 ? String.fromCharCode(code) : undefined;
}
