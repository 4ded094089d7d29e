/** `startGrpcServer` with the shapes of options that earlier releases accepted. */
import type { SecureContextOptions, TlsOptions } from "node:tls";
import { silentLogger } from "../../../base/ports/logger.ts";
import { realTime } from "../../../base/timing/real-time.ts";
import * as current from "../services/grpc-server.ts";
import { GRPC_LIMITS, type GrpcLimits } from "../wire/limits.ts";
import { type NodePorts, type NodePortsOptions, nodePorts } from "../wire/node-ports.ts";
import { newPortMetrics, type PortMetrics } from "../wire/port-metrics.ts";
import type { ListenerTls } from "../wire/tls-types.ts";

export interface GrpcServerOptions extends Omit<current.GrpcServerOptions, "security" | "ports"> {
  /** @defaultValue plaintext, with no cluster secret required to join */
  readonly security?: Omit<NonNullable<current.GrpcServerOptions["security"]>, "server"> & {
    readonly server: ListenerTls | LibraryCredentials | undefined;
  };
  /**
   * The limits and counters shared by the node's ports.
   * @defaultValue built from `limits`, with counters that are not exported
   */
  readonly ports?: NodePorts | LegacyPorts;
}

/** Serves a node over gRPC. Rejects with `INVALID_ADDRESS` if it cannot bind the address. */
export async function startGrpcServer(options: GrpcServerOptions): Promise<current.GrpcServer> {
  const { security, ports, ...rest } = options;
  return await current.startGrpcServer({
    ...rest,
    ...(security && {
      security: {
        secret: security.secret,
        server: listenerTls(security.server),
        // Read on each use, because certificates are renewed.
        get clientTls() {
          return security.clientTls;
        },
      },
    }),
    ...(ports && { ports: completePorts(ports, options.limits) }),
  });
}

/** The shape of `NodePorts` in version 0.2.0, which a program may have built itself. */
interface LegacyPorts
  extends Pick<NodePorts, "settings" | "clients" | "operators">,
    Pick<NodePortsOptions, "onStillReaders"> {
  readonly metrics: Partial<PortMetrics>;
}

/** Fills in the fields that `given` lacks. Counters are still written to `given.metrics`. */
function completePorts(given: NodePorts | LegacyPorts, limits?: Partial<GrpcLimits>): NodePorts {
  if ("requests" in given) return given;
  const settings = { ...GRPC_LIMITS, ...given.settings, ...limits };
  const metrics = Object.assign(given.metrics, { ...newPortMetrics(), ...given.metrics });
  const defaults = nodePorts(settings, silentLogger, () => realTime.nowMs(), { ...given, metrics });
  return { ...defaults, ...given, metrics };
}

/** The shape of grpc-js's `ServerCredentials`, accepted by `startGrpcServer` since 0.1.0. */
interface LibraryCredentials {
  _isSecure(): boolean;
  _getConstructorOptions(): TlsOptions | null;
  _getSecureContextOptions(): SecureContextOptions | null;
  _addWatcher(watcher: (context: SecureContextOptions | null) => void): void;
}

/** Accepts either kind of configuration. Returns `undefined` for plaintext. */
function listenerTls(given: ListenerTls | LibraryCredentials | undefined): ListenerTls | undefined {
  if (given === undefined || !("_isSecure" in given)) return given;
  if (!given._isSecure()) return undefined;
  return {
    options: () => ({ ...given._getConstructorOptions(), ...given._getSecureContextOptions() }),
    onRenewal: (listener) => given._addWatcher((context) => context && listener(context)),
  };
}
