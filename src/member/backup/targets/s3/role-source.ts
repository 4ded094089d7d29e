import { isIPv4 } from "node:net";
import type { Clock } from "../../../../base/ports/clock.ts";
import { backoffMs } from "../../../../base/timing/backoff.ts";
import { sleep } from "../../../../base/timing/sleep.ts";
import {
  type FileFormat,
  readUserFile,
  UserFileError,
} from "../../../../platform/user-files/user-file.ts";
import { userText } from "../../../../platform/user-files/user-text.ts";
import { type CredentialSource, CredentialsError, withoutSecrets } from "./backup-credentials.ts";
import { type OutgoingRequest, readText, sendRequest } from "./http-request.ts";
import { amazonHost, readRegion, readVariable, type Variables } from "./s3-account.ts";
import { textOf } from "./xml.ts";

export type RoleClock = Pick<Clock, "setTimer" | "keepProcess">;

/** A service that hands out the credentials of a role. */
export interface RoleSource extends CredentialSource {
  /** Equal for sources that make the same request. It may contain a token. */
  readonly id: string;
}

const attemptsMax = 3;
const retryPolicy = { firstMs: 200, maxMs: 1_000 };
/** All attempts fit into `CREDENTIALS_WAIT_MS`. */
const timeouts = { silenceMs: 5_000, totalMs: 6_000 };
const roleTextBytesMax = 64 * 1024;

const ecsHost = "169.254.170.2";
/** Besides loopback addresses, only the agents of ECS and EKS may be asked without TLS. */
const plainHosts = new Set(["localhost", "[::1]", ecsHost, "169.254.170.23", "[fd00:ec2::23]"]);

/**
 * Returns the role that the variables select, without contacting anything. Web identity comes
 * before the container's role, as in the AWS SDKs. `region` is the `backupRegion` setting.
 *
 * @throws CredentialsError if a variable is unusable
 */
export function roleSource(
  variables: Variables,
  region: string,
  clock: RoleClock,
): RoleSource | undefined {
  return webIdentitySource(variables, region, clock) ?? containerSource(variables, clock);
}

/** Returns the URL of STS. The machine's region comes first, since the bucket may be elsewhere. */
export function stsUrl(variables: Variables, region: string): URL {
  const name = ["AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"].find((one) =>
    readVariable(variables, one),
  );
  if (name !== undefined) return httpUrl(readVariable(variables, name)!, name);
  return new URL(`https://${amazonHost("sts", readRegion(variables, region))}`);
}

/** Returns the URL of the container's credentials, if the variables give one. */
export function containerUrl(variables: Variables): URL | undefined {
  const relativeName = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
  const relative = readVariable(variables, relativeName);
  if (relative !== undefined) {
    // Anything else could continue the host name.
    if (relative.startsWith("/")) return httpUrl(`http://${ecsHost}${relative}`, relativeName);
    throw new CredentialsError(`${relativeName} does not start with a slash; correct it`);
  }
  const fullName = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
  const full = readVariable(variables, fullName);
  if (full === undefined) return undefined;
  const url = httpUrl(full, fullName);
  const isLoopback = isIPv4(url.hostname) && url.hostname.startsWith("127.");
  if (url.protocol === "https:" || isLoopback || plainHosts.has(url.hostname)) return url;
  throw new CredentialsError(
    `${fullName} uses http with a host that is neither loopback nor the agent of ECS or EKS; use https`,
  );
}

function webIdentitySource(
  variables: Variables,
  region: string,
  clock: RoleClock,
): RoleSource | undefined {
  const fileName = "AWS_WEB_IDENTITY_TOKEN_FILE";
  const file = variables[fileName];
  if (!file) return undefined;
  const RoleArn = readVariable(variables, "AWS_ROLE_ARN");
  if (RoleArn === undefined) {
    throw new CredentialsError(`${fileName} is set without AWS_ROLE_ARN; set it to the role's ARN`);
  }
  const RoleSessionName = readVariable(variables, "AWS_ROLE_SESSION_NAME") ?? "d-engine";
  const url = stsUrl(variables, region);
  const name = `STS at ${url.origin}`;
  const ask = async (signal: AbortSignal) => {
    const token = await readToken(file, fileName, signal);
    const action = { Action: "AssumeRoleWithWebIdentity", Version: "2011-06-15" };
    const form = { ...action, RoleArn, RoleSessionName, WebIdentityToken: token };
    const body = Buffer.from(new URLSearchParams(form).toString());
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const advice = `check AWS_ROLE_ARN, the role's trust policy and the token in ${fileName}`;
    const request = { origin: url, method: "POST", headers, body, signal };
    const xml = await callService({ name, advice, token, clock }, request);
    return {
      accessKeyId: textOf(xml, "AccessKeyId"),
      secretAccessKey: textOf(xml, "SecretAccessKey"),
      sessionToken: textOf(xml, "SessionToken"),
      expiration: textOf(xml, "Expiration").trim() || undefined,
    };
  };
  return { name, id: JSON.stringify([url, file, RoleArn, RoleSessionName]), ask };
}

function containerSource(variables: Variables, clock: RoleClock): RoleSource | undefined {
  const url = containerUrl(variables);
  if (url === undefined) return undefined;
  const fileName = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
  const file = variables[fileName];
  const fixed = file ? "" : (readVariable(variables, "AWS_CONTAINER_AUTHORIZATION_TOKEN") ?? "");
  // The path is left out, because on ECS it is all that a caller needs to get the credentials.
  const name = `the container endpoint ${url.origin}`;
  const ask = async (signal: AbortSignal) => {
    const token = file ? await readToken(file, fileName, signal) : fixed;
    const headers = token === "" ? {} : { authorization: token };
    const advice = "check the container's role and the AWS_CONTAINER_ variables";
    const request = { origin: url, method: "GET", headers, body: undefined, signal };
    const fields = Object(JSON.parse(await callService({ name, advice, token, clock }, request)));
    return {
      accessKeyId: fields.AccessKeyId,
      secretAccessKey: fields.SecretAccessKey,
      sessionToken: fields.Token,
      expiration: fields.Expiration,
    };
  };
  return { name, id: JSON.stringify([url, file, fixed]), ask };
}

interface Service {
  readonly name: string;
  readonly advice: string;
  /** The secret in the request, which a response may quote. */
  readonly token: string;
  readonly clock: RoleClock;
}

/** Resolves to the body of a successful response. Transient failures are retried. */
async function callService(
  { name, advice, token, clock }: Service,
  request: Omit<OutgoingRequest, "path">,
): Promise<string> {
  const { origin, signal } = request;
  const path = origin.pathname + origin.search;
  for (let failures = 0; ; failures++) {
    let problem: string;
    try {
      const response = await sendRequest({ ...request, path }, timeouts, clock);
      const [status, text] = [response.statusCode!, await readText(response, roleTextBytesMax)];
      if (status === 200) return text;
      const [code, message] = [textOf(text, "Code"), textOf(text, "Message")];
      const detail = message && ` (${withoutSecrets(message, [token])})`;
      problem = `${status}${/^[A-Za-z]{1,64}$/.test(code) ? ` ${code}` : ""}${detail}`;
      if (status < 500 && status !== 429 && !/^(IDPCommunicationError|Throttling)$/.test(code)) {
        const refusal = `${name} refused to give credentials with ${problem}; ${advice}`;
        throw new CredentialsError(refusal, "STORAGE_PERMISSION_DENIED");
      }
    } catch (error) {
      if (error instanceof CredentialsError) throw error;
      const { message, code = "" } = error as NodeJS.ErrnoException;
      problem = message || code;
    }
    if (failures + 1 >= attemptsMax) {
      const failure = `${name} failed ${attemptsMax} times: ${problem}; check the connection to it`;
      throw new CredentialsError(failure, "STORAGE_IO_ERROR");
    }
    await sleep(clock, backoffMs(retryPolicy, failures, Math.random()), { signal });
  }
}

const tokenFile: FileFormat<string> = {
  what: "the path of a token file",
  bytesMax: roleTextBytesMax,
  parse(bytes, refuse) {
    const token = userText(bytes).trim();
    if (token === "") refuse("is empty");
    return /^[ -~]+$/.test(token) ? token : refuse("is not one line of printable ASCII");
  },
};

/** The platform replaces the file before its token expires, so it is read at every renewal. */
async function readToken(path: string, variable: string, signal: AbortSignal): Promise<string> {
  try {
    return await readUserFile(path, tokenFile, `the file in ${variable}`, signal);
  } catch (error) {
    // Without the path and the cause, in case the variable holds the token itself.
    throw error instanceof UserFileError ? new CredentialsError(error.message) : error;
  }
}

function httpUrl(text: string, variable: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url !== undefined && /^https?:$/.test(url.protocol) && !url.username && !url.password) {
    return url;
  }
  throw new CredentialsError(
    `${variable} is not an http or https URL without credentials; correct it`,
  );
}
