import type { BackupLocation } from "./backup-location.js";
import type { BackupTarget } from "./backup-target.js";
import { DirectoryTarget } from "./directory-target.js";
import { type S3Access, S3Client } from "./s3/s3-client.js";
import { S3Target } from "./s3/s3-target.js";

/**
 * Returns the target for a location, without contacting it.
 *
 * @throws EngineError `INVALID_REQUEST` if a bucket's credentials, region or endpoint are unusable
 */
export function openTarget(location: BackupLocation, access: S3Access): BackupTarget {
  if (location.kind === "directory") return new DirectoryTarget(location.path, access.signal);
  return new S3Target(new S3Client(location.bucket, access), location.prefix);
}
