import { ADMIN_CALLS } from "../../../client/api/admin/admin-calls.ts";
import type { AuthAdmin } from "../../../client/api/admin/auth-admin.ts";
import type { ClusterAdmin, SnapshotOptions } from "../../../client/api/admin/cluster-admin.ts";
import { isSignal } from "../../../client/api/arguments/checks.ts";
import { checkNoOptions } from "../../../client/api/arguments/no-options.ts";
import { traced } from "../../../client/api/traced.ts";
import {
  ADMIN_METHODS,
  AUTH_METHODS,
  type ControlMethod,
  type ControlPort,
  optionsOf,
} from "./control-calls.ts";

/** Returns a `ClusterAdmin` whose calls run in the engine behind `port`. */
export function adminOver(port: ControlPort): ClusterAdmin {
  const admin = methodsOf(port, "admin", ADMIN_METHODS) as ClusterAdmin;
  return {
    ...admin,
    downloadSnapshot: (options) => download(port, options),
  };
}

/** Returns an `AuthAdmin` whose calls run in the engine behind `port`. */
export function authOver(port: ControlPort): AuthAdmin {
  return methodsOf(port, "auth", AUTH_METHODS) as AuthAdmin;
}

function methodsOf(port: ControlPort, owner: string, methods: object): object {
  const calls = Object.keys(methods).map((name) => {
    const method = `${owner}.${name}` as ControlMethod;
    const call = async (...args: unknown[]): Promise<unknown> => {
      const options = optionsOf(args);
      const signal = options?.signal as AbortSignal | undefined;
      if (signal === undefined || signal === null) return await traced(port({ method, args }));
      isSignal(signal, name, "signal");
      const marked = [...args.slice(0, -1), { ...options, signal: true }];
      return await traced(port({ method, args: marked }, signal), { signal });
    };
    return [name, call];
  });
  // The engine owns whatever these calls use, so there is nothing to close.
  const close = async (...extra: []): Promise<void> => checkNoOptions("close", extra);
  return { ...Object.fromEntries(calls), close, [Symbol.asyncDispose]: close };
}

async function* download(
  port: ControlPort,
  given: SnapshotOptions | undefined,
): AsyncGenerator<Uint8Array, void> {
  ADMIN_CALLS.downloadSnapshot(given);
  const { signal, ...options } = given ?? {};
  const args = [await traced(port({ method: "openDownload", args: [options] }, signal), given)];
  try {
    for (;;) {
      const piece = await traced(port({ method: "readDownload", args }, signal), given);
      if (!(piece instanceof Uint8Array)) return;
      yield piece;
    }
  } finally {
    // If this fails, the engine closes the download once it is idle.
    await port({ method: "closeDownload", args }).catch(() => undefined);
  }
}
