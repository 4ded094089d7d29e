import { type Command, Option } from "commander";
import { readDate, readDurationMs, readLeaseId } from "./numbers.ts";

/** Flags that control a key's lifetime. Without any of them, the key never expires. */
export interface LifetimeOptions {
  readonly lease?: number;
  readonly ttl?: number;
  readonly expiresAt?: Date;
  readonly keepLease?: boolean;
}

export function addLifetimeOptions(command: Command): Command {
  return command
    .addOption(
      new Option(
        "--lease <id>",
        "attach the key to this lease, which deletes it when the lease ends",
      )
        .argParser(readLeaseId)
        .conflicts("ttl"),
    )
    .addOption(
      new Option("--ttl <time>", "delete the key after this time, such as 30s").argParser(
        readDurationMs,
      ),
    )
    .addOption(
      new Option(
        "--expires-at <date>",
        "delete the key at this wall-clock time, such as 2030-01-31T18:00:00Z",
      )
        .argParser(readDate)
        .conflicts(["lease", "ttl", "keepLease"]),
    )
    .addOption(
      new Option(
        "--keep-lease",
        "update only the value and keep the key's current lease or expiry",
      ).conflicts(["lease", "ttl"]),
    );
}

/** Converts the lifetime flags to `put` options. */
export function lifetimeOf(options: LifetimeOptions): {
  lease?: number;
  ttlMs?: number;
  expiresAt?: Date;
  keepLease?: boolean;
} {
  const { lease, ttl, expiresAt, keepLease } = options;
  return {
    ...(lease === undefined ? {} : { lease }),
    ...(ttl === undefined ? {} : { ttlMs: ttl }),
    ...(expiresAt === undefined ? {} : { expiresAt }),
    ...(keepLease === undefined ? {} : { keepLease }),
  };
}
