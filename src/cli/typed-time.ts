import { InvalidArgumentError } from "commander";

export interface TypedTime {
  readonly atMs: number;
  /** Whether the text has no zone, and was read in that of this machine. */
  readonly isLocal: boolean;
}

/** ISO 8601 with or without separators, as in the console and in the names of backups. */
const calendarTime =
  /^(\d{4})-?(\d\d)-?(\d\d)(?:T|\s+)(\d\d):?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?\s*(Z|UTC|GMT)?(?:([+-]\d\d)(?::?(\d\d))?)?$/i;
/** Unix time after an @, or with its name in JSON. A bare integer could be a revision. */
const unixTime = /^(?:@|"?(?:time|\w*at(?:Ms)?)"?: ?|(?=\d+\.\d))(\d+(?:\.\d+)?(?:e\+?\d+)?),?$/i;

/**
 * Reads every form of time that d-engine prints. Returns `undefined` for any other text.
 *
 * @throws InvalidArgumentError for a time that does not exist, or exists twice
 */
export function readTime(given: string): TypedTime | undefined {
  const text = unquoted(given)
    .replace(/^\S*-(\d{8}T\d{6}\.\d+Z)-\S+$/, "$1")
    .replace(/^(?:damaged-)?([\d-]{10}T\d\d)-(\d\d)-(\d\d)$/, "$1:$2:$3Z");
  const number = Number(unixTime.exec(text)?.[1]);
  if (number >= 1e9 && number < 1e10) return { atMs: Math.round(number * 1_000), isLocal: false };
  if (number >= 1e12 && number < 1e13) return { atMs: Math.floor(number), isLocal: false };
  const match = calendarTime.exec(text);
  if (match === null) return undefined;
  const [, year, month, day, hour, minute, second = "00", fraction = "0"] = match;
  const [utc, offsetHours, offsetMinutes = "00"] = match.slice(8);
  const time = refusing(
    () =>
      Temporal.PlainDateTime.from(
        `${year}-${month}-${day}T${hour}:${minute}:${second}.${fraction.slice(0, 3)}`,
      ),
    noSuchDate,
  );
  const zone = offsetHours ? `${offsetHours}:${offsetMinutes}` : utc && "UTC";
  const { epochMilliseconds } = refusing(
    () => time.toZonedDateTime(zone ?? Temporal.Now.timeZoneId(), { disambiguation: "reject" }),
    zone === undefined ? notOnce : noSuchDate,
  );
  return { atMs: epochMilliseconds, isLocal: zone === undefined };
}

const noSuchDate =
  "There is no such date. Use a date and time with an offset, in the order year, month, day.";
const notOnce =
  "The local clock skips or repeats this time. Add its offset, such as +01:00, or UTC.";

function refusing<T>(read: () => T, message: string): T {
  try {
    return read();
  } catch {
    throw new InvalidArgumentError(message);
  }
}

/** Removes the spaces and quotes that come with a pasted value. */
export function unquoted(text: string): string {
  return text.trim().replace(/^(["'])(.*)\1,?$/, "$2");
}
