/**
 * A mutant as Stryker plans it. Lines and columns count from 0. It has no `status` until it is tested.
 * @typedef {{ line: number, column: number }} Position
 * @typedef {object} Mutant
 * @property {string} id
 * @property {string} fileName
 * @property {{ start: Position, end: Position }} location
 * @property {string} replacement
 * @property {string | undefined} [status]
 */

/** @type {Record<string, string>} */
const survivals = { Survived: "survived", NoCoverage: "never runs" };
/** @type {Record<string, string>} */
const labels = {
  Killed: "killed",
  Timeout: "timed out",
  RuntimeError: "crashed the tests",
  Survived: "survived",
  NoCoverage: "never run",
};
const textCharsMax = 70;

/**
 * Lists the survivors, and the ranges of the mutants that were not reached.
 * @param {readonly Mutant[]} mutants
 * @param {ReadonlyMap<string, string>} sources by `fileName`
 */
export function mutantReport(mutants, sources) {
  const sorted = mutants
    .filter(({ status }) => status !== "Ignored")
    .sort(
      (a, b) =>
        a.fileName.localeCompare(b.fileName) || a.location.start.line - b.location.start.line,
    );
  const survivors = sorted.filter(({ status = "" }) => status in survivals);
  const lines = survivors.map(({ fileName, location, replacement, status = "" }) => {
    const original = textAt(sources.get(fileName) ?? "", location);
    const change = `${shortened(original)}  →  ${shortened(replacement)}`;
    return `${fileName}:${location.start.line + 1}: ${survivals[status]}: ${change}`;
  });
  const left = sorted.filter(({ status }) => status === undefined);
  const counts = Object.entries(labels).flatMap(([status, label]) => {
    const count = sorted.filter((one) => one.status === status).length;
    return count > 0 || status === "Survived" ? `${count} ${label}` : [];
  });
  lines.push(`${sorted.length - left.length} of ${sorted.length} mutants: ${counts.join(", ")}.`);
  if (left.length > 0) {
    const ranges = [...new Set(left.map(({ fileName }) => fileName))].map((file) => {
      const spans = left.filter(({ fileName }) => fileName === file).map((one) => one.location);
      const from = Math.min(...spans.map(({ start }) => start.line)) + 1;
      return `${file}:${from}-${Math.max(...spans.map(({ end }) => end.line)) + 1}`;
    });
    lines.push(`INCOMPLETE: ${left.length} mutants were not reached, in ${ranges.join(" ")}`);
  }
  return { text: lines.join("\n"), survived: survivors.length, left: left.length };
}

/** @param {string} source @param {Mutant["location"]} location */
function textAt(source, { start, end }) {
  const lines = source.split("\n").slice(start.line, end.line + 1);
  lines.push((lines.pop() ?? "").slice(0, end.column));
  return lines.join("\n").slice(start.column);
}

/** @param {string} code */
function shortened(code) {
  const text = code.replace(/\s+/g, " ");
  return text.length > textCharsMax ? `${text.slice(0, textCharsMax - 1)}…` : text;
}
