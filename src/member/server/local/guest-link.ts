import { resolve } from "node:path";
import { isEngineError } from "../../../base/errors.ts";
import type { ClusterAdmin } from "../../../client/api/admin/cluster-admin.ts";
import {
  type ResolvedConnectOptions,
  resolveConnectOptions,
} from "../../../client/connections/connect-options.ts";
import { socketPorts } from "../../../client/connections/default-ports.ts";
import { NodeConnections } from "../../../client/connections/node-connections.ts";
import { AdminCaller } from "../../../client/remote/admin/admin-caller.ts";
import { connectAdmin } from "../../../client/remote/admin/remote-admin.ts";
import { connectLazilyOver } from "../../../client/remote/connect.ts";
import type { ClientPorts } from "../../../client/remote/remote-backend.ts";
import type { RemoteClient } from "../../../client/remote/remote-client.ts";
import { HOST_SOCKET_NAME } from "../../../store/storage/node/held-lock.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { PinnedDirectory } from "../../../store/storage/node/pinned-directory.ts";
import { socketPlace } from "../../../wire/rpc/client/socket-place.ts";
import { FrameTransport } from "./frames/frame-transport.ts";

const int32Max = 2 ** 31 - 1;

/** A connection to the engine that has a data directory open, in this process or another. */
export interface GuestLink {
  /** `unix:PATH`, valid while the link is open. */
  readonly endpoint: string;
  /**
   * The default timeout of streams and of sent calls starts over after the time that `pausedUntilMs`
   * returns. `onStalled` is called while a stream waits for the host.
   */
  client(timeoutMs: number, pausedUntilMs?: () => number, onStalled?: () => void): RemoteClient;
  admin(): ClusterAdmin;
  /** Opens a connection for control requests. The caller must close it. @internal */
  controlCaller?(): AdminCaller;
  close(): Promise<void>;
}

export async function openGuestLink(lockDirectory: string): Promise<GuestLink> {
  const directory = await PinnedDirectory.open(resolve(lockDirectory));
  const link = guestLink(directory.resolve(directory.path), () => directory.assertInPlace());
  return { ...link, close: async () => directory.close() };
}

/** An address at which no socket can exist, so connecting always fails. */
const nowhere = "unix:/dev/null/lost";

/** Connects clients to the host's socket in `lockDirectory`, unless `assertUnchanged` throws. */
export function guestLink(lockDirectory: string, assertUnchanged: () => void): GuestLink {
  const endpoint = `unix:${lockDirectory}/${HOST_SOCKET_NAME}`;
  const placeOf = (address: string): string => {
    try {
      assertUnchanged();
    } catch (error) {
      // The link's owner detects and reports the same error at its next check.
      if (isEngineError(error)) return nowhere;
      throw error;
    }
    return socketPlace(address);
  };
  const portsOf = (resolved: ResolvedConnectOptions) => ({
    ...socketPorts(endpoint, { ...resolved, placeOf }),
    // These timers do not keep the process alive; awaited calls do.
    clock: nodeClock,
  });
  return {
    endpoint,
    controlCaller: () => {
      const resolved = resolveConnectOptions([endpoint]);
      return new AdminCaller(resolved, portsOf(resolved));
    },
    client: (timeoutMs, pausedUntilMs, onStalled) => {
      // `HostConnection` and the node limit the calls, watches and responses, as in the host itself.
      const options = { timeoutMs, callsInFlightMax: 1_000_000, answerBytesMax: int32Max };
      const resolved = resolveConnectOptions([endpoint], options);
      const ports = portsOf(resolved);
      const grpc = new NodeConnections(resolved, ports);
      const transport = new FrameTransport({ endpoint, placeOf, clock: nodeClock, grpc });
      const surroundings: ClientPorts = {
        ...ports,
        transport,
        pausedUntilMs,
        onStalled,
        watchesMax: Number.POSITIVE_INFINITY,
      };
      return connectLazilyOver(surroundings, [endpoint], options);
    },
    admin: () => connectAdmin([endpoint]),
    close: async () => undefined,
  };
}
