import type { IncomingMessage } from "node:http";
import { EngineError, type EngineErrorCode } from "../../../../base/errors.ts";
import type { SourcedCredentials } from "./credential-cache.ts";
import { textOf } from "./xml.ts";

/** Codes that are worth a retry whatever their HTTP status. `BadDigest` means damage in transit. */
const transientCodes =
  /^(InternalError|SlowDown|ServiceUnavailable|RequestTimeout|OperationAborted|BadDigest|IncompleteBody|XAmzContentSHA256Mismatch)$/;

/** Codes that say that the credentials have expired or are invalid, as the status 401 does. */
const credentialCodes =
  /^(ExpiredToken(Exception)?|TokenRefreshRequired|InvalidToken(Id)?|InvalidAccessKeyId|InvalidSecurity|SignatureDoesNotMatch)$/;

const ADVICE = new Map([
  ["AccessDenied", "allow these credentials to list, read, write and delete under the prefix"],
  ["InvalidAccessKeyId", "check AWS_ACCESS_KEY_ID and the endpoint"],
  ["SignatureDoesNotMatch", "check AWS_SECRET_ACCESS_KEY"],
  ["ExpiredToken", "renew AWS_SESSION_TOKEN"],
  ["RequestTimeTooSkewed", "correct this machine's clock"],
  ["NoSuchBucket", "create the bucket, or correct its name"],
]);

const shownCharsMax = 300;

/** An error response from S3. */
export class S3Error extends EngineError {
  /** S3's own code, such as `NoSuchKey`. Empty if the response has none. */
  readonly s3Code: string;
  readonly isTransient: boolean;
  /** Whether newer credentials might succeed. */
  readonly refusesCredentials: boolean;

  /** `what` describes the request. `body` may quote credentials, which are removed. */
  constructor(
    what: string,
    { statusCode: status = 0, headers }: Pick<IncomingMessage, "statusCode" | "headers">,
    body: string,
    credentials: SourcedCredentials,
  ) {
    const s3Code = textOf(body, "Code");
    const region = textOf(body, "Region") || headers["x-amz-bucket-region"];
    const isElsewhere = /Redirect$|^AuthorizationHeaderMalformed$/.test(s3Code) && region;
    const refusesCredentials = status === 401 || credentialCodes.test(s3Code);
    const { source } = credentials;
    const usual =
      refusesCredentials && source ? `check the credentials from ${source}` : ADVICE.get(s3Code);
    const advice = isElsewhere ? `set AWS_REGION or backupRegion to ${region}` : usual;
    const message = redacted(textOf(body, "Message"), credentials).slice(0, shownCharsMax);
    const said = `${status} ${s3Code}${message && ` (${message})`}${advice ? `; ${advice}` : ""}`;
    const shown = redacted(said, credentials)
      .trim()
      .slice(0, 2 * shownCharsMax);
    const isTransient =
      transientCodes.test(s3Code) ||
      [408, 429].includes(status) ||
      (status >= 500 && status !== 501);
    super(codeOf(status, isTransient), `${what} failed with ${shown}`, { outcome: "rejected" });
    this.s3Code = s3Code;
    this.isTransient = isTransient;
    this.refusesCredentials = refusesCredentials;
  }
}

function codeOf(status: number, isTransient: boolean): EngineErrorCode {
  if (status === 401 || status === 403) return "STORAGE_PERMISSION_DENIED";
  return isTransient ? "STORAGE_IO_ERROR" : "INVALID_REQUEST";
}

function redacted(
  text: string,
  { sessionToken, secretAccessKey, accessKeyId }: SourcedCredentials,
) {
  let rest = text;
  for (const secret of [sessionToken, secretAccessKey, accessKeyId]) {
    if (secret !== undefined) rest = rest.replaceAll(secret, "(not shown)");
  }
  return rest.replace(/\p{Cc}+/gu, " ");
}
