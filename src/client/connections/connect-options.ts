import { EngineError } from "../../base/errors.ts";
import { type ClientTls, type TlsSource, tlsSourceOf } from "../../wire/rpc/client/client-tls.ts";
import { parseEndpoints } from "../../wire/rpc/endpoints.ts";
import { isAnything, isArray, isSignal } from "../api/arguments/checks.ts";
import { declareCall, declareOptions } from "../api/arguments/declare-call.ts";
import {
  CREDENTIAL_CHECKS,
  type CredentialOptions,
  type Credentials,
  credentialsOf,
} from "./credentials.ts";

/** Options for `connect`: credentials, encryption and limits. */
export interface ConnectOptions extends CredentialOptions {
  /**
   * The default timeout in milliseconds for calls that do not set their own `timeoutMs`.
   * @defaultValue 5000
   */
  readonly timeoutMs?: number;
  /**
   * How long `connect` and `refresh` wait for a leader, in milliseconds.
   * @defaultValue 5000
   */
  readonly readyTimeoutMs?: number;
  /**
   * The timeout for opening a connection, in milliseconds.
   * @defaultValue 500
   */
  readonly connectTimeoutMs?: number;
  /**
   * The maximum number of concurrent calls. Further calls are rejected with `RATE_LIMITED`.
   * @defaultValue 10000
   */
  readonly callsInFlightMax?: number;
  /**
   * The maximum response size in bytes. Raise it for large scans.
   * @defaultValue 67108864
   */
  readonly answerBytesMax?: number;
  /**
   * Whether calls to a node are multiplexed over one gRPC stream (the operation stream), if the
   * node supports it. Results are the same either way. This option is unrelated to `openSession`.
   * @defaultValue true
   */
  readonly session?: boolean;
  /**
   * How long a node with pending calls may send nothing, in milliseconds, before the calls are
   * considered lost. A large response that keeps arriving does not count as silence. Set this above
   * the longest node pause that you want to tolerate.
   * @defaultValue 2000
   */
  readonly silenceTimeoutMs?: number;
  /**
   * Enables TLS and selects the CAs to trust. `true` uses the Node.js defaults. A function is
   * called for each new connection, so it can return renewed certificates. With TLS enabled, the
   * client cannot connect to plaintext nodes.
   * @defaultValue false
   */
  readonly tls?: boolean | ClientTls | (() => ClientTls) | undefined;
  /** Cancels `connect`. It has no effect on the client afterwards. */
  readonly signal?: AbortSignal;
  /**
   * The id of the expected cluster: 32 hexadecimal digits, as in `engine.identity`. Nodes of other
   * clusters reject all requests from this client.
   * @defaultValue the cluster of the first node that responds
   */
  readonly clusterId?: string | undefined;
}

/** Validated `ConnectOptions` with defaults applied. @internal */
export interface ResolvedConnectOptions {
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  readonly readyTimeoutMs: number;
  readonly connectTimeoutMs: number;
  readonly callsInFlightMax: number;
  readonly answerBytesMax: number;
  readonly session: boolean;
  readonly silenceTimeoutMs: number;
  /** If `undefined`, the client adopts the cluster id of the first node that responds. */
  readonly clusterId?: string | undefined;
  /** `undefined` for an anonymous client. */
  readonly credentials: Credentials | undefined;
  /** `undefined` for plaintext connections. */
  readonly tls: TlsSource | undefined;
}

/** Default values for `ConnectOptions`. */
export const CONNECT_DEFAULTS = Object.freeze({
  timeoutMs: 5_000,
  readyTimeoutMs: 5_000,
  connectTimeoutMs: 500,
  callsInFlightMax: 10_000,
  answerBytesMax: 64 * 1024 * 1024,
  session: true,
  silenceTimeoutMs: 2_000,
});

/** The largest message size that gRPC implementations can express. */
const answerBytesBound = 2 ** 31 - 1;

const checkEndpoints = declareCall("connect", { endpoints: isArray });
/** The numeric options are validated separately, in `resolveConnectOptions`. */
const checkConnect = declareOptions<ConnectOptions>("connect", {
  ...CREDENTIAL_CHECKS,
  timeoutMs: isAnything,
  readyTimeoutMs: isAnything,
  connectTimeoutMs: isAnything,
  callsInFlightMax: isAnything,
  answerBytesMax: isAnything,
  session: isAnything,
  silenceTimeoutMs: isAnything,
  tls: isAnything,
  signal: isSignal,
  clusterId: isAnything,
});

/**
 * Validates the options and applies defaults. Throws `INVALID_ADDRESS` for a malformed endpoint,
 * and a single `INVALID_REQUEST` that lists all other invalid fields.
 * @internal
 */
export function resolveConnectOptions(
  endpoints: readonly string[],
  input?: ConnectOptions,
): ResolvedConnectOptions {
  checkEndpoints({ endpoints });
  checkConnect(input);
  const options = input ?? {};
  const given = Object.entries(options).filter(
    ([name, value]) => value !== undefined && Object.hasOwn(CONNECT_DEFAULTS, name),
  );
  const resolved: Omit<ResolvedConnectOptions, "endpoints" | "credentials" | "tls" | "clusterId"> =
    {
      ...CONNECT_DEFAULTS,
      ...Object.fromEntries(given),
    };
  const problems: string[] = [];
  const check = (name: keyof typeof CONNECT_DEFAULTS, max: number): void => {
    const value = resolved[name];
    if (Number.isInteger(value) && Number(value) >= 1 && Number(value) <= max) return;
    problems.push(`${name} must be an integer from 1 to ${max}, got ${value}`);
  };
  const checkMs = (name: keyof typeof CONNECT_DEFAULTS): void => {
    const value = resolved[name];
    if (Number.isSafeInteger(value) && Number(value) >= 1) return;
    if (value === Number.POSITIVE_INFINITY) return;
    problems.push(`${name} must be a positive integer, or Infinity, got ${value}`);
  };
  checkMs("timeoutMs");
  checkMs("readyTimeoutMs");
  checkMs("connectTimeoutMs");
  check("callsInFlightMax", 1_000_000);
  check("answerBytesMax", answerBytesBound);
  checkMs("silenceTimeoutMs");
  if (typeof resolved.session !== "boolean") {
    problems.push(`session must be true or false, got ${resolved.session}`);
  }
  const { clusterId } = options;
  if (clusterId !== undefined && !/^[0-9a-f]{32}$/.test(clusterId)) {
    problems.push(`clusterId must be 32 hexadecimal digits, got ${JSON.stringify(clusterId)}`);
  }
  if (problems.length > 0) throw new EngineError("INVALID_REQUEST", problems.join("; "));
  const credentials = credentialsOf(options);
  const tls = tlsSourceOf(options.tls);
  const parsed = { clusterId, credentials, tls, endpoints: parseEndpoints(endpoints) };
  return Object.freeze({ ...resolved, ...parsed });
}
