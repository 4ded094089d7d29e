import { parseEndpoint } from "../backup-location.ts";
import { CredentialsError } from "./backup-credentials.ts";

export type Variables = Readonly<Record<string, string | undefined>>;

/** Where a bucket is, and the region for which requests to it are signed. */
export interface S3Account {
  readonly bucketUrl: URL;
  readonly region: string;
}

/**
 * Reads the standard AWS variables, and no profile. The settings `endpoint` and `givenRegion`
 * override the variables unless they are empty.
 *
 * @throws EngineError `INVALID_REQUEST`, naming the variable but never its value
 */
export function readAccount(
  bucket: string,
  endpoint: string,
  variables: Variables,
  givenRegion = "",
): S3Account {
  const read = (name: string) => readVariable(variables, name);
  const region = givenRegion || readRegion(variables, "");
  const variable = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"].find(read);
  const bucketUrl =
    endpoint === "" && variable !== undefined
      ? parseEndpoint(read(variable)!, variable, bucket)
      : parseEndpoint(endpoint || amazonEndpoint(bucket, region), "backupEndpoint", bucket);
  return { bucketUrl, region };
}

/** Returns `undefined` for an empty variable. Throws if the value cannot be sent in a header. */
export function readVariable(variables: Variables, name: string): string | undefined {
  // A value that comes from a file often ends with a newline.
  const value = variables[name]?.trim();
  if (!value || /^[ -~]+$/.test(value)) return value || undefined;
  throw new CredentialsError(
    `${name} contains a character that is not printable ASCII; correct it`,
  );
}

/** Returns the region in the variables, or else `fallback` unless it is empty. */
export function readRegion(variables: Variables, fallback: string): string {
  const name = ["AWS_REGION", "AWS_DEFAULT_REGION"].find((one) => readVariable(variables, one));
  if (name === undefined) return fallback || "us-east-1";
  return checkedRegion(readVariable(variables, name)!, name);
}

/** A region becomes part of a host name. */
export function checkedRegion(region: string, name: string): string {
  if (/^[\w-]+$/.test(region)) return region;
  throw new CredentialsError(`${name} is not a region; use a name such as eu-west-1`);
}

export function amazonHost(service: string, region: string): string {
  return `${service}.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
}

function amazonEndpoint(bucket: string, region: string): string {
  const host = amazonHost("s3", region);
  // Amazon's wildcard certificate does not cover a bucket with a dot in its name.
  return /^[a-z\d-]{3,63}$/.test(bucket) ? `https://{bucket}.${host}` : `https://${host}`;
}
