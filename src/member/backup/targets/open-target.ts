import type { Logger } from "../../../base/ports/logger.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { type BackupLocation, parseLocation } from "./backup-location.ts";
import type { ResolvedBackupSettings } from "./backup-settings.ts";
import type { BackupTarget } from "./backup-target.ts";
import { type DataDisk, DirectoryTarget } from "./directory-target.ts";
import { CredentialCache } from "./s3/credential-cache.ts";
import type { Variables } from "./s3/s3-account.ts";
import { type S3Access, S3Client } from "./s3/s3-client.ts";
import { S3Target, type ServerEncryption } from "./s3/s3-target.ts";

/**
 * Returns a target without contacting it. `signal` ends its requests, `onRetry` is called before
 * one is repeated, and `location` replaces `backupTo`.
 *
 * @throws EngineError `INVALID_REQUEST` if the location, region or endpoint is unusable. Missing
 *   credentials fail the first request instead.
 */
export type TargetOpener = (
  signal: AbortSignal,
  onRetry?: () => void,
  location?: BackupLocation,
) => BackupTarget;

export interface TargetSurroundings {
  /** Gets the warning about a bucket that keeps versions. */
  readonly logger: Pick<Logger, "warn">;
  /** @defaultValue `process.env` as it is at each request */
  readonly variables?: Variables;
  /** By default, the delay before a retry does not keep the process alive. */
  readonly clock?: S3Access["clock"];
  readonly dataDisk?: DataDisk | undefined;
}

/** The targets of one opener share their credentials and warn only once, so keep one per engine. */
export function targetOpener(
  settings: Partial<ResolvedBackupSettings>,
  {
    logger,
    dataDisk,
    variables = processVariables,
    clock = { wallMs: nodeClock.wallMs, setTimer: nodeClock.setTimer },
  }: TargetSurroundings,
): TargetOpener {
  const { backupTo = "", backupEndpoint: endpoint = "", backupRegion: region = "" } = settings;
  const given = settings.backupCredentials;
  const credentials = new CredentialCache({ given, region, variables, clock });
  const encryption = { kind: settings.backupSse ?? "", keyId: settings.backupSseKeyId ?? "" };
  // Versions cost nothing extra if no backup is ever deleted.
  let mayWarn = settings.backupsKept !== 0;
  const onVersioned = (bucket: string): void => {
    if (!mayWarn) return;
    mayWarn = false;
    logger.warn(
      `the bucket ${bucket} keeps versions, so deleting old backups frees no space; ` +
        "add a lifecycle rule that expires noncurrent versions and delete markers, if it has none",
    );
  };
  const access = { endpoint, region, variables, credentials, clock, encryption, onVersioned };
  return (signal, onRetry, location = parseLocation(backupTo, "backupTo")) =>
    openTarget(location, { ...access, signal, ...(onRetry && { onRetry }) }, dataDisk);
}

/**
 * Returns the target for a location, without contacting it.
 *
 * @throws EngineError `INVALID_REQUEST` if a bucket's region or endpoint is unusable
 */
export function openTarget(
  location: BackupLocation,
  access: S3Access & { readonly encryption?: ServerEncryption },
  dataDisk?: DataDisk,
): BackupTarget {
  if (location.kind === "directory")
    return new DirectoryTarget(location.path, access.signal, dataDisk);
  return new S3Target(new S3Client(location.bucket, access), location.prefix, access.encryption);
}

/** Follows `process.env` even if the application assigns another object to it. */
const processVariables: Variables = new Proxy({}, { get: (_, name: string) => process.env[name] });
