import { isSignal } from "../../client/api/arguments/checks.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import type { WaitOptions } from "../internal/waiting.ts";
import { copyData } from "./copy-data.ts";
import { EarlyStream } from "./early-stream.ts";
import { type ClientGate, gateOf, isPromised } from "./start-gate.ts";

/** A call of a method, made before the client exists. */
export interface EarlyCall {
  readonly gate: ClientGate;
  readonly args: readonly unknown[];
  /** Calls the method of the real object. */
  readonly run: (client: CoordinationClient, args: readonly unknown[]) => unknown;
  /** Calls the method of the stand-in, which has no usable client. */
  readonly runLocally: () => unknown;
}

/** Says what a method does before the client exists. Returns the method's result. */
export type Route = (call: EarlyCall) => unknown;

/**
 * A route for every method, so that the compiler asks for one when a method is added. A field that
 * changes is marked as `read`, or as `write` if the caller sets it.
 */
export type Routes<T> = {
  readonly [Name in keyof T & string as IsMethod<T[Name], Name, never>]-?: Route;
} & {
  readonly [Name in keyof T & string as IsMethod<T[Name], never, Name>]?: "read" | "write";
};
type IsMethod<Value, Yes, No> = NonNullable<Value> extends (...args: never) => unknown ? Yes : No;

/**
 * Returns `create(client)`. For a promise that is still pending, returns a stand-in, whose calls
 * follow `routes` until the client exists. From then on they go straight to an object that `create` has
 * made from the client itself.
 *
 * The stand-in is also made by `create`, so it has the same class, fields and argument checks. `create`
 * must therefore not call the client.
 */
export function withClient<T extends object>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  create: (client: CoordinationClient) => T,
  routes: NoInfer<Routes<T>>,
): T {
  if (!isPromised(client)) return create(client);
  const gate = gateOf(client);
  if (gate.value !== undefined) return create(gate.value);
  const standIn = create(absentClient());
  let real: T | undefined;
  const realOf = (given: CoordinationClient): T => {
    real ??= create(given);
    return real;
  };
  // Adapters claim their prefixes in the order of their creation.
  gate.enqueue(realOf, reportedByCalls);
  for (const [name, route] of Object.entries<Route | "read" | "write">(routes as never)) {
    const own = Reflect.get(standIn, name);
    const run: EarlyCall["run"] = (given, args) =>
      Reflect.apply(Reflect.get(realOf(given), name) as () => unknown, real, args);
    if (typeof route === "function") {
      const method = (...args: unknown[]): unknown => {
        if (gate.value !== undefined) return run(gate.value, args);
        const runLocally = () => Reflect.apply(own as () => unknown, standIn, args);
        return route({ gate, args, run, runLocally });
      };
      Object.defineProperty(standIn, name, { value: method, writable: true, configurable: true });
      continue;
    }
    let early: unknown = own;
    Object.defineProperty(standIn, name, {
      get: () => (gate.value === undefined ? early : Reflect.get(realOf(gate.value), name)),
      set(value: unknown) {
        early = value;
        if (route === "read") return;
        gate.enqueue((given) => Reflect.set(realOf(given), name, value), reportedByCalls);
      },
    });
  }
  return standIn;
}

/** Passes the check for a client, but has no methods. */
export function absentClient(): CoordinationClient {
  return { txn: undefined } as unknown as CoordinationClient;
}

/** Every call that needs the client rejects with the error of the start. */
function reportedByCalls(): undefined {
  return undefined;
}

/**
 * The route of a method that returns a promise.
 *
 * @param positions `bounds` is the index of the options whose `signal` and `timeoutMs` limit the call.
 *   `data` is the index of an argument that is stored as JSON.
 */
export function waits(positions: { readonly bounds?: number; readonly data?: number } = {}): Route {
  const { bounds = -1, data } = positions;
  return async ({ gate, args, run }) => {
    const copies = args.map((arg, at) => (at === data ? copyData(arg) : shallowCopy(arg)));
    const options = copies[bounds];
    if (typeof options !== "object" || options === null)
      return await gate.call(undefined, (client) => run(client, copies));
    return await gate.call(options as WaitOptions, (client, remaining) => {
      copies[bounds] = remaining;
      return run(client, copies);
    });
  };
}

/** The route of a method that returns a stream. `bounds` is the index of the options with `signal`. */
export function streams({ bounds = -1 }: { readonly bounds?: number } = {}): Route {
  return ({ gate, args, run }) => {
    const copies = args.map(shallowCopy);
    const signal = (copies[bounds] as WaitOptions | undefined)?.signal;
    if (signal) isSignal(signal, "options", "signal");
    return new EarlyStream(gate, signal, (client) => run(client, copies) as never);
  };
}

/** The route of `close`. After a failed start, there is nothing to close. */
export const closes: Route = ({ gate, args, run }) =>
  new Promise((resolve) => {
    gate.enqueue(
      (client) => resolve(run(client, args)),
      () => resolve(undefined),
    );
  });

/** The route of a method that does not need the client. */
export const local: Route = ({ runLocally }) => runLocally();

/** The route of a synchronous method that changes the object. The stand-in throws its errors. */
export const configures: Route = ({ gate, args, run, runLocally }) => {
  const copies = args.map(shallowCopy);
  gate.enqueue((client) => run(client, copies), reportedByCalls);
  return runLocally();
};

function shallowCopy(value: unknown): unknown {
  if (Array.isArray(value)) return [...value];
  const isPlain = value !== null && value !== undefined && value.constructor === Object;
  return isPlain ? { ...value } : value;
}
