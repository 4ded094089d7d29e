import { InvalidArgumentError } from "commander";
import type { RestoreLimit } from "../member/backup/catalog/choose-backup.ts";
import { readTime, unquoted } from "./typed-time.ts";

/** Parses the value of `--until`. `warn` hears of a time that may not be the one that was meant. */
export function parseLimit(
  text: string,
  warn: (message: string) => void,
  nowMs = Date.now(),
): RestoreLimit {
  // In "TIME (revision N)", the revision is the more exact.
  const [, bare, named] =
    /^(?:revision )?(\d+)$|^\S+ \(revision (\d+)\)$/.exec(unquoted(text)) ?? [];
  const revision = Number(bare ?? named);
  if (Number.isSafeInteger(revision)) return { kind: "revision", revision };
  const time = readTime(text);
  if (time === undefined) {
    throw new InvalidArgumentError(
      "Use a revision, or a time such as 2027-01-05T14:30:00Z. A Unix time needs an @, as in @1799159400.",
    );
  }
  const date = new Date(time.atMs);
  const utc = date.toISOString();
  if (time.isLocal && date.getTimezoneOffset() !== 0) {
    warn(
      `--until has no zone, so it is read as local time, which is ${utc}; add UTC if you mean that`,
    );
  }
  if (time.atMs > nowMs) {
    warn(
      `--until ${utc} is in the future (it is now ${new Date(nowMs).toISOString()}), so expect no write to be left out`,
    );
  }
  return { kind: "time", atMs: time.atMs };
}
