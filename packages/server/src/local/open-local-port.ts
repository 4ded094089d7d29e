import { resolve } from "node:path";
import { ForwardingNode } from "@d-engine/node";
import { localSystem, nodeClock } from "@d-engine/storage";
import { LOCK_NAME } from "@d-engine/storage/internal";
import { nodeClient } from "../node-client.js";
import type { StartedKvNode } from "../start-kv-node.js";
import { DeadGuests } from "./dead-guests.js";
import { LocalPort } from "./local-port.js";

/** The socket through which other processes reach an engine that has a data directory open. */
export interface OpenLocalPort {
  /** Lets calls in flight finish. `isLocked`: this process still holds the lock. Never rejects. */
  close(isLocked: boolean): Promise<void>;
}

/**
 * Opens a started node to the other processes of its machine. The node itself needs no socket, so a failure
 * is logged, and the attempt is repeated every second.
 */
export async function openLocalPort(
  dataDir: string,
  { node, security, logger, directory, ports }: StartedKvNode,
  timeoutMs: number,
): Promise<OpenLocalPort | undefined> {
  // Windows has no such sockets; a second process is refused.
  if (process.platform === "win32") return undefined;
  // A node that has stopped already no longer has its directory.
  if (!node.driver.serving) return undefined;
  const { path = resolve(dataDir), system = localSystem, monitor } = directory ?? {};
  const lockDirectory = `${path}/${LOCK_NAME}`;
  const client = nodeClient(node, security, timeoutMs);
  const revoke = (id: number): Promise<unknown> => client.execute({ kind: "leaseRevoke", id });
  const isAlone = (): boolean => node.isOnlyMember;
  const guests = new DeadGuests({ lockDirectory, revoke, isAlone, logger, system });
  const port = new LocalPort({
    node: new ForwardingNode(node, client, nodeClock),
    admin: node.driver,
    ports,
    lockDirectory,
    system,
    // Lists of version 0.2.0 do not name their origin, so their writers have to be seen alive.
    onConnection: () => monitor?.guestConnected() && guests.look(),
    onGone: () => guests.look(),
    onBug: (error, method) =>
      logger.error(`answering ${method} failed because of a bug in d-engine`, { error }),
  });
  await port.listen().catch((error: unknown) => {
    logger.warn("other processes cannot share this data directory at the moment", { error });
  });
  monitor?.addRepair(() => port.listen());
  guests.look();
  return {
    close: async (isLocked) => {
      await port.close(isLocked);
      guests.close();
      // Settles with the node, which gives calls of others their time.
      void client.close();
    },
  };
}
