/*
 * An export is JSON Lines:
 *
 *   {"format":"d-engine-export","version":1,"revision":7,"time":"2030-01-05T14:30:00.000Z"}
 *   {"key":"codes/ann","value":"482913","expiresAt":"2030-01-05T14:31:00.000Z"}
 *   {"keyBase64":"/w==","valueBase64":"AAE="}
 *   {"end":true,"keys":2}
 *
 * A file with the first line must have the last, so one that was cut off anywhere is refused. A file
 * that a person or a script has written needs neither. The keys of a job's journal also have a
 * `modRevision`; see queue-layout.ts.
 */
import { isUtf8 } from "node:buffer";
import { EngineError } from "../../base/errors.ts";
import { nearest } from "../../base/nearest.ts";
import type { StoredKey } from "../../member/backup/restore/stored-keys.ts";
import { strangeCharacter } from "../../platform/user-files/user-text.ts";

const FORMAT = "d-engine-export";
const VERSION = 1;

/** Stops a file without line breaks from exhausting memory. A value of 96 MiB fits, as base64. */
export const LINE_BYTES_MAX = 129 * 2 ** 20;

export interface KeyLine {
  readonly kind: "key";
  /** One character per byte. */
  readonly key: string;
  readonly value: Uint8Array;
  readonly expiresAt: number | undefined;
  readonly ttlMs: number | undefined;
  readonly modRevision: number | undefined;
}

export type Line =
  /** `id` is equal for two exports of one state. */
  | { readonly kind: "start"; readonly id: string }
  | KeyLine
  | { readonly kind: "end"; readonly keys: number };

export function startLine(revision: number, atMs: number): string {
  return `${JSON.stringify({ format: FORMAT, version: VERSION, revision, time: new Date(atMs) })}\n`;
}

export function endLine(keys: number): string {
  return `${JSON.stringify({ end: true, keys })}\n`;
}

/** The first time whose year has five digits. */
const isoTimesTo = Date.UTC(10_000, 0);

/** @throws EngineError `INVALID_REQUEST` if an import could not read the line */
export function keyLine(stored: StoredKey, hasRevision: boolean): Buffer {
  const { value, expiresAtMs: atMs } = stored;
  const key = field("key", Buffer.from(stored.key, "latin1"));
  const time = atMs !== undefined && atMs < isoTimesTo ? new Date(atMs) : atMs;
  const end = time === undefined ? "" : `,"expiresAt":${JSON.stringify(time)}`;
  const revision = hasRevision ? `,"modRevision":${stored.modRevision}` : "";
  if (value.length < LINE_BYTES_MAX) {
    const line = Buffer.from(`{${key},${field("value", value)}${end}${revision}}\n`);
    if (line.length <= LINE_BYTES_MAX) return line;
  }
  throw new EngineError(
    "INVALID_REQUEST",
    `the value of ${key} has ${value.length} bytes, too many for a line of at most ` +
      `${LINE_BYTES_MAX} bytes; export other prefixes, or use "d-engine snapshot save"`,
  );
}

/** Characters that JSON allows, but that terminals act on, or editors drop or take for line breaks. */
const fragile = /[\u007f-\u009f\u2028\u2029\ufeff\p{Bidi_Control}]/gu;

function field(name: string, bytes: Buffer): string {
  if (bytes.includes(0) || !isUtf8(bytes)) return `"${name}Base64":"${bytes.toString("base64")}"`;
  const escaped = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `"${name}":${JSON.stringify(bytes.toString()).replace(fragile, escaped)}`;
}

/** A mistake in a line, and its fix. The text completes "line 7 …", and never quotes a value. */
export class LineProblem extends Error {}

type Fields = Readonly<Record<string, unknown>>;

/** The last three are those of `get --json`. A store assigns its own, so they are not imported. */
const keyFields = [
  "key",
  "keyBase64",
  "value",
  "valueBase64",
  "expiresAt",
  "ttlMs",
  "modRevision",
  "createRevision",
  "version",
];

/** @throws LineProblem */
export function parseLine(text: string): Line {
  const fields = objectOf(text);
  if (fields.format === FORMAT) {
    if (Number(fields.version) === VERSION)
      return { kind: "start", id: `${fields.revision} ${fields.time}` };
    throw new LineProblem(
      `says that the format has version ${JSON.stringify(fields.version)}, but this release reads version ${VERSION}; upgrade d-engine`,
    );
  }
  if (fields.end === true && typeof fields.keys === "number")
    return { kind: "end", keys: fields.keys };
  const unknown = Object.keys(fields).find((name) => !keyFields.includes(name));
  if (unknown !== undefined) {
    const meant = nearest(unknown, keyFields);
    const fix = meant
      ? `did you mean "${meant}"?`
      : 'use "key", "value", and "expiresAt" or "ttlMs"';
    throw new LineProblem(`has the unknown field ${JSON.stringify(unknown.slice(0, 40))}; ${fix}`);
  }
  const key = bytesOf(fields, "key").toString("latin1");
  if (key === "") throw new LineProblem("has an empty key; give it at least one character");
  const [expiresAt, ttlMs] = [timeOf(fields.expiresAt), ttlOf(fields.ttlMs)];
  if (expiresAt !== undefined && ttlMs !== undefined)
    throw new LineProblem('has both "expiresAt" and "ttlMs"; remove one');
  const modRevision = typeof fields.modRevision === "number" ? fields.modRevision : undefined;
  return { kind: "key", key, value: bytesOf(fields, "value"), expiresAt, ttlMs, modRevision };
}

function objectOf(text: string): Fields {
  const fix = 'write one object per line, such as {"key":"a","value":"b"}';
  if (/^\s*\[/.test(text))
    throw new LineProblem(`starts a JSON array; ${fix}, for example with jq -c '.[]'`);
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    // The message of `JSON.parse` quotes the text, which may be a secret.
    const strange = strangeCharacter(text.slice(0, 10_000))?.replace("line 1, ", "");
    const isOpen = /^\s*\{/.test(text) && !/\},?\s*$/.test(text);
    const why = isOpen ? ", and may be cut off" : strange ? `, and has ${strange}` : "";
    throw new LineProblem(`is not valid JSON${why}; ${fix}`);
  }
  if (typeof parsed === "object" && parsed !== null) return parsed as Fields;
  throw new LineProblem(`is not a JSON object; ${fix}`);
}

function bytesOf(fields: Fields, name: "key" | "value"): Buffer {
  const [text, base64] = [fields[name], fields[`${name}Base64`]];
  if (text !== undefined && base64 !== undefined)
    throw new LineProblem(`has both "${name}" and "${name}Base64"; remove one`);
  if (base64 !== undefined) {
    // `Buffer.from` skips whatever is not base64.
    const given = typeof base64 === "string" ? base64 : "?";
    const bytes = Buffer.from(given, "base64");
    const again = bytes.toString("base64");
    if (again === given || again === `${given}=` || again === `${given}==`) return bytes;
    throw new LineProblem(`has a "${name}Base64" that is not base64; for text, use "${name}"`);
  }
  if (text === undefined) throw new LineProblem(`has no "${name}"; add it, or "${name}Base64"`);
  if (typeof text !== "string")
    throw new LineProblem(
      `has a "${name}" that is not a string; put it in quotes, or use JSON.stringify or jq's tojson`,
    );
  if (!/\p{Surrogate}/u.test(text)) return Buffer.from(text);
  throw new LineProblem(`has an unpaired surrogate in "${name}"; for bytes, use "${name}Base64"`);
}

const isoTime = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)$/i;
/** A smaller number is before March 1973, and almost certainly a duration or a time in seconds. */
const plausibleMsMin = 1e11;

function timeOf(given: unknown): number | undefined {
  if (given === undefined || given === null) return undefined;
  if (Number.isSafeInteger(given) && Number(given) >= plausibleMsMin) return Number(given);
  const [text = "", day = ""] = (typeof given === "string" && isoTime.exec(given)) || [];
  const atMs = Date.parse(text.toUpperCase().replace(" ", "T"));
  // `Date.parse` would take February 30 for a day in March.
  if (!Number.isNaN(atMs) && new Date(day).toJSON()?.startsWith(day)) return atMs;
  throw new LineProblem(
    `has the invalid "expiresAt" ${JSON.stringify(given).slice(0, 40)}; use a time with a zone, such as "2030-01-05T14:30:00Z", or milliseconds since 1970`,
  );
}

function ttlOf(given: unknown): number | undefined {
  if (given === undefined || given === null) return undefined;
  if (Number.isSafeInteger(given) && Number(given) >= 1) return Number(given);
  throw new LineProblem(
    `has the invalid "ttlMs" ${JSON.stringify(given).slice(0, 40)}; use a positive integer without quotes`,
  );
}
