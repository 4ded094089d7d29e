import type { OutputEntry } from "../queue-types.ts";

/** The values that one run of a step has emitted, or a single restart or gap. */
export interface Passage {
  readonly entries: [OutputEntry, ...OutputEntry[]];
  /** Whether the step has started over since. */
  readonly isOutdated: boolean;
}

/** Splits an output into passages. Steps that run side by side each keep their text together. */
export function passagesOf(entries: readonly OutputEntry[]): Passage[] {
  const outdated = outdatedAmong(entries);
  const passages: Passage[] = [];
  const open = new Map<string | undefined, Passage>();
  for (const entry of entries) {
    const { step } = entry;
    const [own, isOutdated] = [open.get(step), outdated.has(entry)];
    const isInPlace = step !== undefined || own === passages.at(-1);
    if ("text" in entry && own?.isOutdated === isOutdated && isInPlace) {
      own.entries.push(entry);
      continue;
    }
    const passage: Passage = { entries: [entry], isOutdated };
    passages.push(passage);
    if ("text" in entry) open.set(step, passage);
    else if (entry.kind === "restart") open.delete(step);
    else open.clear();
  }
  return passages;
}

function outdatedAmong(entries: readonly OutputEntry[]): Set<OutputEntry> {
  const outdated = new Set<OutputEntry>();
  const earliest = new Map<string | undefined, string>();
  for (const entry of [...entries].reverse()) {
    const from = earliest.get(entry.step);
    if (entry.kind === "restart") {
      if (from === undefined || entry.from < from) earliest.set(entry.step, entry.from);
    } else if (from !== undefined && entry.cursor >= from) outdated.add(entry);
  }
  return outdated;
}

/** Joins tokens to flowing text, and gives each log line and each JSON value a line of its own. */
export function passageText({ entries }: Passage, splitsAll = false): string {
  const splits = splitsAll || areLines(entries);
  let [joined, isAtStart] = ["", true];
  for (const entry of entries) {
    if (!("text" in entry) || entry.text === "") continue;
    const isLine = splits || entry.kind === "json";
    const text = isLine && !entry.text.endsWith("\n") ? `${entry.text}\n` : entry.text;
    joined += isLine && !isAtStart ? `\n${text}` : text;
    isAtStart = text.endsWith("\n");
  }
  return joined;
}

/** Strings that are meant to be joined bring their own spaces or line breaks, at either end. */
function areLines(entries: readonly OutputEntry[]): boolean {
  let balance = 0;
  for (const entry of entries) {
    if (entry.kind !== "text") continue;
    if (entry.text !== entry.text.trim()) balance -= 1;
    else if (entry.text.includes(" ")) balance += 1;
  }
  return balance > 0;
}
