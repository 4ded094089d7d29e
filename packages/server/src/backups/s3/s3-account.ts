import { EngineError } from "@d-engine/core";
import { parseEndpoint } from "../backup-location.js";

export type Variables = Readonly<Record<string, string | undefined>>;

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** Where a bucket is, and how to sign requests to it. */
export interface S3Account {
  readonly bucketUrl: URL;
  readonly region: string;
  readonly credentials: S3Credentials;
}

/**
 * Reads the standard AWS variables. Nothing else is consulted: no profile and no metadata service.
 * `endpoint` overrides the variables unless it is empty.
 *
 * @throws EngineError `INVALID_REQUEST`, naming the variable but never its value
 */
export function readAccount(bucket: string, endpoint: string, variables: Variables): S3Account {
  const read = (name: string): string | undefined => {
    // A value that comes from a file often ends with a newline.
    const value = variables[name]?.trim();
    if (!value || /^[ -~]+$/.test(value)) return value || undefined;
    return refuse(`${name} contains a character that is not printable ASCII; correct it`);
  };
  const required = (name: string): string =>
    read(name) ??
    refuse(`${name} is not set; credentials for s3://${bucket} come only from the environment`);
  const sessionToken = read("AWS_SESSION_TOKEN");
  const credentials = {
    accessKeyId: required("AWS_ACCESS_KEY_ID"),
    secretAccessKey: required("AWS_SECRET_ACCESS_KEY"),
    ...(sessionToken && { sessionToken }),
  };
  const region = read("AWS_REGION") ?? read("AWS_DEFAULT_REGION") ?? "us-east-1";
  if (!/^[\w-]+$/.test(region)) refuse("AWS_REGION is not a region; use a name such as eu-west-1");
  const variable = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"].find(read);
  const bucketUrl =
    endpoint === "" && variable !== undefined
      ? parseEndpoint(read(variable)!, variable, bucket)
      : parseEndpoint(endpoint || amazonEndpoint(bucket, region), "backupEndpoint", bucket);
  return { bucketUrl, region, credentials };
}

function amazonEndpoint(bucket: string, region: string): string {
  const host = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  // Amazon's wildcard certificate does not cover a bucket with a dot in its name.
  return /^[a-z\d-]{3,63}$/.test(bucket) ? `https://{bucket}.${host}` : `https://${host}`;
}

function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
