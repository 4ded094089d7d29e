import { nearest } from "./nearest.js";

/** Of so many people are told; programs that make up names must not fill the memory. */
const toldMax = 100;
const told = new Set<string>();

/** Tells once in a process that `call` knows no such option, and which one may have been meant. */
export function warnOfUnknownOption(call: string, name: string, names: readonly string[]): void {
  if (!isNews(`${call} ${name}`)) return;
  const meant = meantBy(name, names);
  const hint = meant === undefined ? `there are ${names.join(", ")}` : `did you mean ${meant}?`;
  const message = `${call} has no option ${JSON.stringify(name.slice(0, 100))}, which is ignored; ${hint}`;
  warn(message);
}

/** Tells once in a process that `call` was given something in the place of its options. */
export function warnOfNoOptions(call: string, got: string): void {
  if (isNews(call)) warn(`${call}: options must be an object; ${got} is ignored`);
}

function isNews(id: string): boolean {
  if (told.size >= toldMax || told.has(id)) return false;
  told.add(id);
  return true;
}

function warn(message: string): void {
  process.emitWarning(message, { type: "EngineWarning", code: "UNKNOWN_OPTION" });
}

/** `ttl` and `ttlSeconds` mean `ttlMs`: most mistakes are about the unit. */
function meantBy(name: string, known: readonly string[]): string | undefined {
  const stem = stemOf(name);
  return known.find((one) => stemOf(one) === stem) ?? nearest(name, known);
}

function stemOf(name: string): string {
  return name.toLowerCase().replace(/(_?(ms|millis|milliseconds|secs?|seconds|max|bytes))+$/, "");
}
