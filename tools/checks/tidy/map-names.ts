import { lineAt, type SourceFile, type Violation } from "./source.ts";

/** Matches a word in backticks, or the first word of a label in a state diagram. */
const mention = /(?<![`\w])`(\w[\w./-]*)`|--> \S+: ([\w.]+)/g;

/** Finds the paths, classes and functions that ARCHITECTURE.md names, but that do not exist. */
export function findStaleNames(
  architecture: string,
  paths: readonly string[],
  files: readonly SourceFile[],
): Violation[] {
  const spellings = paths.map((path) => `/${path}/`);
  const sources = files
    .filter(({ path }) => /^src\/(?!.*\.test\.ts$)/.test(path))
    .map(({ code }) => code);
  const isPath = (name: string): boolean => {
    const segments = `/${name.replace(/\/$/, "")}/`;
    return spellings.some((path) => path.includes(segments));
  };
  const isInCode = (name: string): boolean => {
    const [owner, member] = name.split(".");
    const patterns =
      member === undefined
        ? [`\\b${owner}\\b`]
        : [`\\b(?:class|interface) ${owner}\\b`, `^  (?:\\w+ )*${member}\\b`];
    const wanted = patterns.map((pattern) => new RegExp(pattern, "m"));
    return sources.some((code) => wanted.every((pattern) => pattern.test(code)));
  };
  return [...architecture.matchAll(mention)].flatMap(({ 1: quoted, 2: label = "", index }) => {
    const name = quoted ?? label;
    if (name.includes("/NAME") || isPath(name) || isInCode(name)) return [];
    const message = `names ${name}, which does not exist`;
    return [{ path: "ARCHITECTURE.md", line: lineAt(architecture, index), message }];
  });
}
