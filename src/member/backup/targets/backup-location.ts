import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { EngineError } from "../../../base/errors.ts";
import {
  checkTypedPath,
  type Mistake,
  nameMistake,
  valueMistake,
} from "../../../platform/user-files/typed-path.ts";

/** Where backups are kept. */
export type BackupLocation =
  | { readonly kind: "directory"; readonly path: string }
  /** `prefix` is empty or ends with a slash. */
  | { readonly kind: "s3"; readonly bucket: string; readonly prefix: string };

/** S3 allows 1,024 bytes in a key, and the name of a backup needs the rest. */
const prefixBytesMax = 850;

/**
 * Parses a path, a `file:` URL or `s3://bucket/prefix`. As in the AWS CLI, the prefix is taken
 * literally: `%`, `?` and `#` have no special meaning. `name` is the text's name in errors.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function parseLocation(text: string, name: string): BackupLocation {
  const [, scheme, rest = ""] = /^([a-z][a-z\d+.-]+):\/\/(.*)$/is.exec(text) ?? [];
  if (text === "" || /[\p{Cc}\p{Cs}]/u.test(text)) {
    const fix = `${locationForms}, with forward slashes if a backslash has started an escape`;
    refuse(`${name} is empty or contains a control character`, fix);
  }
  switch (scheme?.toLowerCase()) {
    case "s3":
      return parseBucket(rest, name);
    case "file":
      return parseDirectory(pathOfUrl(text, name), name);
    case undefined:
      if (/^s3:/i.test(text)) refuse(`${name} lacks the two slashes after s3:`, locationForms);
      if (/^s3;?\/\//i.test(text) && !existsSync(text))
        refuse(`${name} lacks the colon after s3`, locationForms);
      return parseDirectory(text, name);
    default:
      return refuse(
        `${name} has the unsupported scheme ${scheme}`,
        `${locationForms}, and put the URL of the service in AWS_ENDPOINT_URL_S3`,
      );
  }
}

const locationForms = "use a directory or s3://bucket/prefix";

function pathOfUrl(text: string, name: string): string {
  try {
    return fileURLToPath(text);
  } catch {
    return refuse(`${name} is not a file: URL of this machine`, locationForms);
  }
}

function parseDirectory(path: string, name: string): BackupLocation {
  checkTypedPath(path, name);
  return { kind: "directory", path: resolve(path) };
}

/** Finds a mistyped bucket or prefix. Only its listing can tell whether it is in use all the same. */
export function bucketMistake(location: BackupLocation): Mistake | undefined {
  if (location.kind !== "s3") return undefined;
  return [location.bucket, ...location.prefix.split("/")].map(nameMistake).find(Boolean);
}

function parseBucket(text: string, name: string): BackupLocation {
  const [bucket = "", ...folders] = text.replace(/\/$/, "").split("/");
  if (!/^[a-z\d][\w.-]{1,253}[a-z\d]$/i.test(bucket)) {
    refuseMistake(name, nameMistake(bucket));
    refuse(
      `${name} does not start with a valid bucket name`,
      "use s3://bucket/prefix, and put credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    );
  }
  // Proxies and some servers would normalize these away.
  if (folders.some((folder) => /^\.{0,2}$/.test(folder))) {
    refuse(`${name} has "//", "." or ".." in its prefix`, "remove it");
  }
  const prefix = folders.map((folder) => `${folder}/`).join("");
  if (Buffer.byteLength(prefix) > prefixBytesMax) {
    refuse(`${name} has a prefix of more than ${prefixBytesMax} bytes`, "shorten it");
  }
  return { kind: "s3", bucket, prefix };
}

/**
 * Returns the URL of `bucket` at the service `text`.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function parseEndpoint(text: string, name: string, bucket: string): URL {
  const hosted = text.replace("://{bucket}.", `://${bucket}.`);
  const url = URL.canParse(hosted) ? new URL(hosted) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol) || /[?#@{}]/.test(hosted)) {
    refuseMistake(name, valueMistake(text));
    refuse(
      `${name} must be an http or https URL without credentials or a query`,
      "use the form https://s3.example.com or https://{bucket}.s3.example.com",
    );
  }
  if (hosted === text) url.pathname = `${url.pathname.replace(/\/+$/, "")}/${bucket}`;
  return url;
}

function refuseMistake(name: string, mistake: Mistake | undefined): void {
  if (mistake !== undefined) refuse(`${name} ${mistake.problem}`, mistake.fix);
}

function refuse(problem: string, fix: string): never {
  throw new EngineError("INVALID_REQUEST", `${problem}; ${fix}`);
}
