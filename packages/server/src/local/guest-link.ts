import { resolve } from "node:path";
import { type ClusterAdmin, connectAdmin, type RemoteClient } from "@d-engine/client";
import {
  type ClientPorts,
  connectLazilyOver,
  NodeConnections,
  resolveConnectOptions,
  socketPorts,
} from "@d-engine/client/internal";
import { isEngineError } from "@d-engine/core";
import { socketPlace } from "@d-engine/rpc/http2";
import { nodeClock } from "@d-engine/storage";
import { HOST_SOCKET_NAME, PinnedDirectory } from "@d-engine/storage/internal";

/** The connection from this process to the engine that has a data directory open, in whichever process. */
export interface GuestLink {
  /** `unix:PATH`, valid for as long as the link is open. */
  readonly endpoint: string;
  client(timeoutMs: number): RemoteClient;
  admin(): ClusterAdmin;
  close(): Promise<void>;
}

export async function openGuestLink(lockDirectory: string): Promise<GuestLink> {
  const directory = await PinnedDirectory.open(resolve(lockDirectory));
  const link = guestLink(directory.resolve(directory.path), () => directory.assertInPlace());
  return { ...link, close: async () => directory.close() };
}

/** No socket can be there, so a client that is sent to it fails to connect. */
const nowhere = "unix:/dev/null/lost";

/** Clients connect to the host in `lockDirectory` only while `assertUnchanged` does not throw. */
export function guestLink(lockDirectory: string, assertUnchanged: () => void): GuestLink {
  const endpoint = `unix:${lockDirectory}/${HOST_SOCKET_NAME}`;
  const placeOf = (address: string): string => {
    try {
      assertUnchanged();
    } catch (error) {
      // The owner of the link finds the same at its next check, and reports it.
      if (isEngineError(error)) return nowhere;
      throw error;
    }
    return socketPlace(address);
  };
  return {
    endpoint,
    client: (timeoutMs) => {
      const options = { timeoutMs };
      const resolved = resolveConnectOptions([endpoint], options);
      // These timers do not keep the process alive; awaited calls do.
      const ports = { ...socketPorts(endpoint, { ...resolved, placeOf }), clock: nodeClock };
      const transport = new NodeConnections(resolved, ports);
      const surroundings: ClientPorts = { ...ports, transport };
      return connectLazilyOver(surroundings, [endpoint], options);
    },
    admin: () => connectAdmin([endpoint]),
    close: async () => undefined,
  };
}
