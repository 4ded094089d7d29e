import { EngineError } from "../../base/errors.ts";
import { isNumber, isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { type Codec, jsonCodec } from "../map/codec.ts";
import { LiveMap } from "../map/live-map.ts";
import { isMapOptions, type MapOptions } from "../map/map-options.ts";
import { leasePoolOf } from "../ownership/shared-lease-pool.ts";
import { gateOf } from "../promised/start-gate.ts";
import { isClient, isCodec } from "../recipe-checks.ts";
import { recipePrefix } from "../recipe-keys.ts";
import { portsOf } from "../recipe-ports.ts";
import { Registration } from "./registration.ts";

/** Options for `register`. `signal` and `timeoutMs` apply to the initial registration only. */
export interface RegisterOptions extends CallOptions {
  /**
   * How long a dead instance stays listed, in milliseconds (1,000 to 86,400,000).
   * @defaultValue 10000
   */
  readonly ttlMs?: number;
  /**
   * How the value is stored as bytes.
   * @defaultValue JSON
   */
  readonly codec?: Codec;
}

const checkRegister = declareCall("register", {
  client: isClient,
  service: isText,
  options: isOptions<RegisterOptions>({ ...CALL_CHECKS, ttlMs: isNumber, codec: isCodec }),
});
const checkDiscover = declareCall("discover", {
  client: isClient,
  service: isText,
  options: isMapOptions,
});

/** The live instances of a service, keyed by ID. Has the read methods of `LiveMap`. */
export type Services<T> = Pick<
  LiveMap<T>,
  | "state"
  | "revision"
  | "invalid"
  | "size"
  | "get"
  | "has"
  | "keys"
  | "entries"
  | "ready"
  | "at"
  | "changes"
  | "close"
> &
  AsyncDisposable &
  Iterable<[string, T]>;

const idCharsMax = 200;

/**
 * Registers a service instance for as long as this process is alive. Resolves once other processes
 * can discover it. A later instance with the same ID replaces this one.
 *
 * @example
 * await using me = await register(client, "api", "api-1", { url: "http://10.0.0.7:8080" });
 * @throws EngineError `INVALID_REQUEST` if the service name, ID or value is invalid; `WAIT_TIMEOUT`
 *   if `timeoutMs` elapses
 */
export async function register<T>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  service: string,
  id: string,
  value: T,
  options: RegisterOptions = {},
): Promise<Registration<T>> {
  checkRegister({ client, service, options });
  const { ttlMs, codec = jsonCodec, ...bounds } = options;
  if (typeof id !== "string" || id === "" || id.length > idCharsMax) {
    const message = `the id of an instance must be a string of 1 to ${idCharsMax} characters`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const encoded = codec.encode(value);
  const start = (given: CoordinationClient, left: CallOptions) =>
    whenReady(
      new Registration<T>({
        ports: portsOf(given),
        ownerships: leasePoolOf(given, ttlMs),
        what: `instance ${JSON.stringify(id)} of ${JSON.stringify(service)}`,
        key: `${instancesOf(service)}${id}`,
        value: encoded,
        encode: (next) => codec.encode(next),
      }),
      left,
    );
  return await ("then" in client ? gateOf(client).call(bounds, start) : start(client, bounds));
}

async function whenReady<T>(
  registration: Registration<T>,
  bounds: CallOptions,
): Promise<Registration<T>> {
  try {
    await registration.ready(bounds);
    return registration;
  } catch (error) {
    await registration.close();
    throw error;
  }
}

/**
 * Returns the live instances of a service as a map keyed by ID, with synchronous reads. An instance
 * disappears immediately when it closes its registration, or when its lease expires if it dies.
 *
 * @example
 * await using services = discover<{ url: string }>(client, "api");
 * await services.ready();
 * const urls = [...services].map(([, { url }]) => url);
 * for await (const { changes } of services.changes()) console.log(changes);
 */
export function discover<T>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  service: string,
  options?: MapOptions<T>,
): Services<T> {
  checkDiscover({ client, service, options });
  return new LiveMap<T>("then" in client ? client : portsOf(client), instancesOf(service), options);
}

function instancesOf(service: string): string {
  return `${recipePrefix("service", service)}instances/`;
}
