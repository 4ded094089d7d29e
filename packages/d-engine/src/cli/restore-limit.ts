import type { RestoreLimit } from "@d-engine/backup";
import { InvalidArgumentError } from "commander";

const timePattern = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)?$/i;

/** Parses the value of `--until`. A time without a zone is local. */
export function parseLimit(text: string): RestoreLimit {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) {
    return { kind: "revision", revision: Number(text) };
  }
  const [, day = "", time, zone = ""] = timePattern.exec(text) ?? [];
  const atMs = Date.parse(`${day}T${time}${zone.toUpperCase()}`);
  // `Date.parse` would take February 30 for a day in March.
  if (!Number.isNaN(atMs) && new Date(day).toISOString().startsWith(day))
    return { kind: "time", atMs };
  throw new InvalidArgumentError("Use a revision, or a time such as 2027-01-05T14:30:00Z.");
}
