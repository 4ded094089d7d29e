/**
 * Returns a test for whether a job's id or data contains `text`, in any case. The text may be typed as
 * the value reads (`C:\temp`), or copied from its JSON (`"dir": "C:\\temp"`).
 */
export function textMatcher(text: string): (id: string, json: string) => boolean {
  const typed = folded(text.trim());
  const compact = typed.replaceAll(/(?<=":|[[{])\s+|(?<=,)\s+(?=["\d[{])|\s+(?=[\]}])/g, "");
  const forms = [...new Set([typed, compact])];
  const isIn = (whole: string) => forms.some((form) => whole.includes(form));
  // Without a backslash, "name" must not match the JSON of a line break followed by "ame".
  const mayBeEscaped = typed.includes("\\");
  return (id, json) =>
    folded(id).includes(typed) ||
    isIn(folded(unescaped(json))) ||
    (mayBeEscaped && isIn(folded(json)));
}

/** Upper case also unites "ß" with "ss", and both forms of sigma. The dot is that of the Turkish "İ". */
function folded(text: string): string {
  return text.normalize("NFKC").toLowerCase().replaceAll("i\u0307", "i").toUpperCase();
}

function unescaped(json: string): string {
  return json.replaceAll(/(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})){1,1000}/g, (run) =>
    JSON.parse(`"${run}"`),
  );
}
