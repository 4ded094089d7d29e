import { lineAt, type Violation } from "./source.ts";

/** Returns the names of the rules in docs/internals/design-rules.md. */
export function ruleNames(designRules: string): Set<string> {
  return new Set([...designRules.matchAll(/^### ([a-z-]+)$/gm)].map(([, name = ""]) => name));
}

const byName = /\brule:[\s*/#]+([a-z]+(?:-[a-z]+)+)/g;
const byNumber =
  /\b(?:[Rr]ules? [A-Z]\d+|[Ss]cenarios? \d+|R\d{1,2})\b|\b(?:RULES|WIRE|FAULTS|HOUSE|MEMBERS|PROCESSES|STYLE)\.md/g;

/**
 * Finds citations that a reader cannot look up: unknown rule names, rules cited by number, and
 * external documents.
 */
export function findBadCitations(
  path: string,
  text: string,
  rules: ReadonlySet<string>,
): Violation[] {
  const unknown = [...text.matchAll(byName)].filter(([, name = ""]) => !rules.has(name));
  return [...unknown, ...text.matchAll(byNumber)].map((match) => ({
    path,
    line: lineAt(text, match.index),
    message: `cites "${match[0]}", which docs/internals/design-rules.md does not define`,
  }));
}

/** Finds rules that link to no test. Dead links are caught by `findDeadLinks`. */
export function findUnguardedRules(designRules: string): string[] {
  return designRules
    .split(/^(?=##)/m)
    .filter(
      (section) => section.startsWith("### ") && !/\]\([^)]+\.(?:test\.ts|txt)\)/.test(section),
    )
    .map((section) => section.slice(4, section.indexOf("\n")));
}
