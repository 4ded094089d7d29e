import { integer, isEngineError, type SettingConflict, type SettingRules } from "@d-engine/core";
import { parseEndpoint, parseLocation } from "./backup-location.js";

/** Settings of scheduled backups. An empty string means not set. */
export interface BackupSettings {
  /**
   * Turns on scheduled backups, into a directory or to `s3://bucket/prefix`. The leader takes them,
   * so give every member, and every process of a `SharedEngine`, the same value. S3 credentials
   * come from `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`, and the region
   * from `AWS_REGION`.
   *
   * @example
   * await SharedEngine.start("./data", { backupTo: "s3://my-bucket/my-app" });
   */
  readonly backupTo?: string;
  /** The time between backups. An unchanged store is not saved again. @defaultValue 3600000 */
  readonly backupIntervalMs?: number;
  /** How many of the newest backups to keep. 0 never deletes one. @defaultValue 24 */
  readonly backupsKept?: number;
  /** Also keeps the last backup of this many days (UTC) that have one. @defaultValue 7 */
  readonly backupDaysKept?: number;
  /**
   * Encrypts scheduled backups with this secret of at least 16 characters. A restore needs it too.
   * An embedded engine does not read `D_ENGINE__BACKUP__KEY` by itself.
   */
  readonly backupKey?: string;
  /**
   * The URL of an S3-compatible service. The bucket is sent in the path, unless the host name starts
   * with `{bucket}.`.
   * @defaultValue `AWS_ENDPOINT_URL_S3`, `AWS_ENDPOINT_URL`, or else Amazon S3
   */
  readonly backupEndpoint?: string;
}

export type ResolvedBackupSettings = Required<BackupSettings>;

export const BACKUP_DEFAULTS: ResolvedBackupSettings = Object.freeze({
  backupTo: "",
  backupIntervalMs: 3_600_000,
  backupsKept: 24,
  backupDaysKept: 7,
  backupKey: "",
  backupEndpoint: "",
});

export const BACKUP_RULES: SettingRules<ResolvedBackupSettings> = {
  backupTo: { kind: "text" },
  backupIntervalMs: integer(1_000, 366 * 86_400_000),
  backupsKept: integer(0, 100_000),
  backupDaysKept: integer(0, 100_000),
  backupKey: { kind: "text" },
  backupEndpoint: { kind: "text" },
};

/** Anyone who can read a backup can try keys offline. */
const keyLengthMin = 16;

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
  if (settings.backupKey && settings.backupKey.length < keyLengthMin) {
    conflicts.push({
      settings: ["backupKey"],
      problem: `backupKey is shorter than ${keyLengthMin} characters`,
      fix: 'generate a longer one, for example with "openssl rand -hex 32"',
    });
  }
  return conflicts;
}
