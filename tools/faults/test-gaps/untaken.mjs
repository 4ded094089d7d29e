/**
 * A file's entry in Istanbul's JSON report. Lines count from 1, and columns from 0. An end at the
 * end of its line has no column, and the `else` that an `if` lacks has no position.
 * @typedef {{ line: number, column: number | null }} Position
 * @typedef {{ start: Position, end: Position }} Span
 * @typedef {object} FileCoverage
 * @property {Record<string, Span>} statementMap
 * @property {Record<string, number>} s
 * @property {Record<string, { decl: Span, loc: Span }>} fnMap
 * @property {Record<string, number>} f
 * @property {Record<string, { type: string, loc: Span, locations: Span[] }>} branchMap
 * @property {Record<string, number[]>} b
 */

/**
 * Returns the untaken branches in `lines`, as `LINE: WHAT: TEXT`. Statements and functions count too,
 * because Istanbul has no branch for a `catch`, a loop or a callback. Code inside other untaken
 * code is left out.
 * @param {FileCoverage} coverage
 * @param {string} source
 * @param {readonly import("./selection.mjs").Lines[]} lines
 */
export function untaken({ statementMap, s, fnMap, f, branchMap, b }, source, lines) {
  const branches = Object.entries(branchMap).flatMap(([id, { type, loc, locations }]) =>
    locations.flatMap((arm, at) => {
      if (Number(b[id]?.[at]) > 0) return [];
      if (type !== "if") return [{ ...arm, what: "never runs" }];
      return [{ start: loc.start, end: loc.start, what: at === 0 ? "never true" : "never false" }];
    }),
  );
  const statements = Object.entries(statementMap).flatMap(([id, span]) =>
    Number(s[id]) > 0 ? [] : [{ ...span, what: "never runs" }],
  );
  const functions = Object.entries(fnMap).flatMap(([id, { decl, loc }]) =>
    Number(f[id]) > 0 ? [] : [{ start: decl.start, end: loc.end, what: "never called" }],
  );
  const gaps = [...functions, ...statements, ...branches]
    .filter(({ start, end }) => lines.some(([from, to]) => start.line <= to && end.line >= from))
    .sort((x, y) => compare(x.start, y.start) || compare(y.end, x.end));
  const texts = source.split("\n");
  const found = [];
  /** @type {Position} */
  let reached = { line: 0, column: 0 };
  for (const { start, end, what } of gaps) {
    if (compare(start, reached) < 0) continue;
    // The rest of the line of a condition that is never true would only say the same again.
    reached = what === "never true" ? { line: start.line, column: null } : end;
    const line = texts[start.line - 1] ?? "";
    const isPart = what === "never runs" && end.line === start.line;
    const text = isPart ? line.slice(start.column ?? 0, end.column ?? undefined) : line;
    found.push(`${start.line}: ${what}: ${text.trim()}`);
  }
  return found;
}

/** @param {Position} x @param {Position} y */
function compare(x, y) {
  const last = Number.MAX_SAFE_INTEGER;
  return x.line - y.line || (x.column ?? last) - (y.column ?? last);
}

/** Returns the share of the branches that are taken. @param {readonly FileCoverage[]} files */
export function branchShare(files) {
  const counts = files.flatMap(({ b }) => Object.values(b).flat());
  const taken = counts.filter((count) => count > 0).length;
  const percent = counts.length === 0 ? 100 : Math.floor((1000 * taken) / counts.length) / 10;
  return `${percent.toFixed(1)}% (${taken} of ${counts.length} branches)`;
}
