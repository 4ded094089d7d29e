import { isEngineError } from "../../../base/errors.ts";
import { choice, integer, type SettingRules } from "../../../base/settings/setting-rule.ts";
import type { SettingConflict } from "../../../raft/options.ts";
import { secretsOf } from "../format/backup-key.ts";
import { parseEndpoint, parseLocation } from "./backup-location.ts";
import type { BackupCredentials, BackupCredentialsProvider } from "./s3/backup-credentials.ts";
import { checkedRegion } from "./s3/s3-account.ts";

/** Settings of backups. An empty string means not set. */
export interface BackupSettings {
  /**
   * Turns on continuous backup, into a directory or to `s3://bucket/prefix`. The leader uploads, so
   * give every member, and every process of a `SharedEngine`, the same value. For S3, see also
   * `backupCredentials` and `backupRegion`.
   *
   * @example
   * await SharedEngine.start("./data", { backupTo: "s3://my-bucket/my-app" });
   */
  readonly backupTo?: string;
  /**
   * How soon each write is uploaded to `backupTo`, in milliseconds, provided that the target works.
   * The minimum is 1000. 0 turns continuous backup off, so that only full backups are taken.
   * @defaultValue 10000
   */
  readonly backupLagMs?: number;
  /**
   * The time between full backups. An unchanged store is not saved again. If you do not set this
   * and continuous backup is on, a store over 16 MiB is saved less often. Its next full backup is
   * taken once the new writes add up to half the size of the last backup, or after a day.
   * @defaultValue 3600000
   */
  readonly backupIntervalMs?: number;
  /**
   * How many of the newest full backups to keep, with the writes after them. Extra backups, as after
   * a restore, do not shorten the history below this many intervals. 0 never deletes anything.
   *
   * If you do not set this, intervals without a backup count too, so the history ends after 24
   * intervals. The backups of the last three intervals that have one stay in any case.
   * @defaultValue 24
   */
  readonly backupsKept?: number;
  /**
   * Besides `backupsKept`, keeps the last backup of each day (UTC) for this many days. If you set
   * this, days without a backup do not count. @defaultValue 7
   */
  readonly backupDaysKept?: number;
  /**
   * A secret of at least 16 characters that encrypts everything in `backupTo`. A final newline is
   * ignored. You need the same secret to restore. An embedded engine does not read
   * `D_ENGINE__BACKUP__KEY` by itself.
   *
   * To change the secret, pass a list, or its JSON text. The first secret encrypts, and all of them decrypt. An empty
   * or undefined one stands for backups that are not encrypted.
   *
   * @example
   * await SharedEngine.start("./data", {
   *   backupTo: "s3://my-bucket/my-app",
   *   backupKey: [process.env.NEW_SECRET, process.env.OLD_SECRET],
   * });
   */
  readonly backupKey?: string;
  /**
   * The URL of an S3-compatible service. The bucket is sent in the path, unless the host name starts
   * with `{bucket}.`.
   * @defaultValue `AWS_ENDPOINT_URL_S3`, `AWS_ENDPOINT_URL`, or else Amazon S3
   */
  readonly backupEndpoint?: string;
  /**
   * The region of the bucket, such as `eu-west-1`.
   * @defaultValue `AWS_REGION`, `AWS_DEFAULT_REGION`, or else `us-east-1`
   */
  readonly backupRegion?: string;
  /**
   * Asks S3 to encrypt each new object on its side, with `AES256` or `aws:kms`. Some bucket policies
   * require this. Unlike `backupKey`, it does not hide the data from anyone who may read the bucket.
   */
  readonly backupSse?: string;
  /** The id or ARN of the KMS key for `backupSse: "aws:kms"`. By default, S3 chooses the key. */
  readonly backupSseKeyId?: string;
  /**
   * Restores the latest backup in `backupTo` if the data directory is empty. The engine starts empty
   * only if the target can be read and has no backup. Otherwise the start rejects with the cause,
   * such as a wrong key, a damaged piece or competing stores. Not for members of a cluster.
   *
   * A directory that is only behind the backups is restored too, and its files are kept aside. One
   * with a store that the backups do not know makes the start reject with `INVALID_REQUEST`.
   *
   * @defaultValue false
   * @example
   * await SharedEngine.start("./data", { backupTo: "s3://my-bucket/my-app", restoreIfEmpty: true });
   */
  readonly restoreIfEmpty?: boolean;
}

/** The backup option that only code can set. */
export interface BackupCredentialsOption {
  /**
   * Credentials for S3, or a function that returns them, such as a provider of the AWS SDK. The
   * function runs in your thread, in the process that takes the backups. It is called again five
   * minutes before `expiration`, after 15 minutes at most, and when S3 reports the credentials as
   * expired or invalid.
   *
   * A malformed object fails the start with `INVALID_REQUEST`. If the function throws, returns
   * something else or takes more than 20 s, the backup fails and is retried.
   *
   * @defaultValue the keys, web identity or container role in the `AWS_` variables
   * @example
   * import { readFile } from "node:fs/promises";
   *
   * await SharedEngine.start("./data", {
   *   backupTo: "s3://my-bucket/my-app",
   *   backupCredentials: async () => JSON.parse(await readFile("/run/secrets/s3.json", "utf8")),
   * });
   */
  readonly backupCredentials?: BackupCredentials | BackupCredentialsProvider | undefined;
}

export type ResolvedBackupSettings = Required<BackupSettings> &
  BackupCredentialsOption & {
    /** Whether the user has set `backupIntervalMs`. */
    readonly hasFixedInterval?: boolean;
    /** Whether the user has set `backupsKept`, or `backupDaysKept`. Such a count ignores age. */
    readonly hasFixedCount?: boolean;
    readonly hasFixedDays?: boolean;
  };

export const BACKUP_DEFAULTS: Required<BackupSettings> = Object.freeze({
  backupTo: "",
  backupLagMs: 10_000,
  backupIntervalMs: 3_600_000,
  backupsKept: 24,
  backupDaysKept: 7,
  backupKey: "",
  backupEndpoint: "",
  backupRegion: "",
  backupSse: "",
  backupSseKeyId: "",
  restoreIfEmpty: false,
});

export const BACKUP_RULES: SettingRules<Required<BackupSettings>> = {
  backupTo: { kind: "text" },
  backupLagMs: integer(0, 86_400_000),
  backupIntervalMs: integer(1_000, 366 * 86_400_000),
  backupsKept: integer(0, 100_000),
  backupDaysKept: integer(0, 100_000),
  backupKey: { kind: "text", allowsList: true },
  backupEndpoint: { kind: "text" },
  backupRegion: { kind: "text" },
  backupSse: { kind: "text" },
  backupSseKeyId: { kind: "text" },
  restoreIfEmpty: choice(true, false),
};

/** Anyone who can read a backup can try keys offline. */
const keyLengthMin = 16;
const lagMsMin = 1_000;

/** Finds unusable text settings. The problems never quote a value, which might hold a secret. */
export function backupConflicts(settings: BackupSettings): SettingConflict[] {
  const conflicts: SettingConflict[] = [];
  const check = (name: keyof BackupSettings, parse: (text: string, name: string) => unknown) => {
    const text = settings[name];
    try {
      if (typeof text === "string" && text !== "") parse(text, name);
    } catch (error) {
      if (!isEngineError(error, "INVALID_REQUEST")) throw error;
      const [problem = "", fix = ""] = error.message.split("; ");
      conflicts.push({ settings: [name], problem, fix });
    }
  };
  check("backupTo", parseLocation);
  check("backupEndpoint", (text, name) => parseEndpoint(text, name, "bucket"));
  check("backupRegion", checkedRegion);
  conflicts.push(...sseConflicts(settings));
  if (settings.backupLagMs && settings.backupLagMs < lagMsMin) {
    const problem = `backupLagMs (${settings.backupLagMs}) is below ${lagMsMin}`;
    const fix = "raise it, or use 0 to turn continuous backup off";
    conflicts.push({ settings: ["backupLagMs"], problem, fix });
  }
  if (settings.restoreIfEmpty === true && !settings.backupTo) {
    const problem = "restoreIfEmpty is set without backupTo";
    conflicts.push({
      settings: ["restoreIfEmpty", "backupTo"],
      problem,
      fix: "set both or neither",
    });
  }
  const secrets = typeof settings.backupKey === "string" ? secretsOf(settings.backupKey) : [];
  if (secrets.some((secret) => secret !== "" && secret.length < keyLengthMin)) {
    conflicts.push({
      settings: ["backupKey"],
      problem: `backupKey is shorter than ${keyLengthMin} characters`,
      fix: 'generate a longer one, for example with "openssl rand -hex 32"',
    });
  }
  return conflicts;
}

function sseConflicts({ backupSse, backupSseKeyId }: BackupSettings): SettingConflict[] {
  if (backupSse && backupSse !== "AES256" && backupSse !== "aws:kms") {
    const problem = "backupSse is not a kind of server-side encryption";
    return [{ settings: ["backupSse"], problem, fix: "use AES256 or aws:kms" }];
  }
  if (!backupSseKeyId) return [];
  if (backupSse !== "aws:kms") {
    const problem = "backupSseKeyId is set, but backupSse is not aws:kms";
    return [{ settings: ["backupSseKeyId", "backupSse"], problem, fix: "set both or neither" }];
  }
  if (/^[!-~]{1,2048}$/.test(backupSseKeyId)) return [];
  const problem = "backupSseKeyId is not the id or ARN of a key";
  return [{ settings: ["backupSseKeyId"], problem, fix: "remove spaces and line breaks" }];
}
