import { nearest } from "./nearest.js";

/** Caps the remembered warnings, so generated option names cannot exhaust memory. */
const warnedMax = 100;
const warned = new Set<string>();

/** Warns once per process about an unknown option, and suggests the closest match. */
export function warnOfUnknownOption(call: string, name: string, names: readonly string[]): void {
  if (!shouldWarn(`${call} ${name}`)) return;
  const meant = suggestOption(name, names);
  const hint =
    meant === undefined ? `valid options are ${names.join(", ")}` : `did you mean ${meant}?`;
  const message = `${call}: ignoring unknown option ${JSON.stringify(name.slice(0, 100))}; ${hint}`;
  warn(message);
}

/** Warns once per process that the options passed to `call` are not an object. */
export function warnOfNoOptions(call: string, got: string): void {
  if (shouldWarn(call)) warn(`${call}: options must be an object; ${got} is ignored`);
}

function shouldWarn(id: string): boolean {
  if (warned.size >= warnedMax || warned.has(id)) return false;
  warned.add(id);
  return true;
}

function warn(message: string): void {
  process.emitWarning(message, { type: "EngineWarning", code: "UNKNOWN_OPTION" });
}

/** Suggests `ttlMs` for `ttl` or `ttlSeconds`, since most mistakes are in the unit suffix. */
function suggestOption(name: string, known: readonly string[]): string | undefined {
  const stem = stemOf(name);
  return known.find((one) => stemOf(one) === stem) ?? nearest(name, known);
}

function stemOf(name: string): string {
  return name.toLowerCase().replace(/(_?(ms|millis|milliseconds|secs?|seconds|max|bytes))+$/, "");
}
