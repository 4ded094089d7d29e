/**
 * Characters that cannot be seen, look like a plain space, or reorder the text around them. Two
 * texts that differ only in these would look the same.
 */
const HIDDEN =
  /(?![ \n\t])[\p{Control}\p{Format}\p{Separator}\p{Default_Ignorable_Code_Point}\p{Surrogate}\u2800]/gu;
const ESCAPE = /\\(?:u([\da-f]{4})|u\{([\da-f]{5}|10[\da-f]{4})\}|\\)?/gi;

/** Replaces hidden characters with escapes such as `\u202e`. Keeps line breaks and tabs. */
export function revealed(text: string): string {
  return text.replace(HIDDEN, escapeOf);
}

/** Like `revealed`, for JSON text, whose escapes have exactly four digits. */
export function revealedJson(json: string): string {
  return json.replace(HIDDEN, (char) => char.split("").map(escapeOf).join(""));
}

/** Formats text on one line. Backslashes are doubled, so different texts never look the same. */
export function oneLine(text: string): string {
  const short = text.replace(/[\\\n\r\t]/g, (char) => JSON.stringify(char).slice(1, -1));
  return revealed(short);
}

/**
 * Like `oneLine`, for keys and names. Also reveals spaces at either end, and text in which a letter
 * and its accent are separate characters.
 */
export function nameLabel(text: string): string {
  const line = oneLine(text).replace(/^ | $/g, escapeOf);
  return text === text.normalize() ? line : line.replace(/\P{ASCII}/gu, escapeOf);
}

/** Whether the text has a hidden character, or spells out what could be mistaken for one. */
export function needsEscapes(text: string): boolean {
  const spelled = text
    .replace(/\\+/g, "\\")
    .replace(ESCAPE, (all, short, long) => charOf(short ?? long) ?? all);
  return revealed(spelled) !== spelled;
}

/** Formats text of several lines so that `unescaped` restores it. */
export function escaped(text: string): string {
  return revealed(text.replaceAll("\\", "\\\\"));
}

/** Reverses `escaped`. Returns `undefined` if an escape is invalid. */
export function unescaped(text: string): string | undefined {
  let isValid = true;
  const result = text.replace(ESCAPE, (all, short, long) => {
    isValid &&= all !== "\\";
    return charOf(short ?? long) ?? "\\";
  });
  // UTF-8 cannot store half of a surrogate pair.
  return isValid && !/\p{Surrogate}/u.test(result) ? result : undefined;
}

function escapeOf(char: string): string {
  const hex = (char.codePointAt(0) ?? 0).toString(16);
  return hex.length > 4 ? `\\u{${hex}}` : `\\u${hex.padStart(4, "0")}`;
}

function charOf(hex: string | undefined): string | undefined {
  return hex === undefined ? undefined : String.fromCodePoint(Number.parseInt(hex, 16));
}
