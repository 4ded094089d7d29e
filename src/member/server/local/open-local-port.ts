import { resolve } from "node:path";
import { LOCK_NAME } from "../../../store/storage/directory/data-directory.ts";
import { localSystem } from "../../../store/storage/node/local-system.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { ForwardingNode } from "../../node/clients/forwarding-node.ts";
import type { ControlPort } from "../control/control-calls.ts";
import { nodeClient, sharedPeersOf } from "../node-client.ts";
import type { StartedKvNode } from "../started-kv-node.ts";
import { DeadGuests } from "./dead-guests.ts";
import { LocalPort } from "./local-port.ts";
import { RenewalRelay } from "./standby/renewal-relay.ts";

/** Leaves time for another attempt, if the leader has gone silent. */
const relayTimeoutMs = 1_500;

/** The socket through which other processes reach an engine that has a data directory open. */
export interface OpenLocalPort {
  /** Drains calls and never rejects. `isLocked` is true while we hold the directory lock. */
  close(isLocked: boolean): Promise<void>;
}

/**
 * Exposes a started node to other processes on this machine. The node works without the socket, so
 * a failure is only logged and retried every second.
 */
export async function openLocalPort(
  dataDir: string,
  { node, security, logger, directory, ports }: StartedKvNode,
  timeoutMs: number,
  control?: ControlPort,
): Promise<OpenLocalPort | undefined> {
  // A stopped node has already released its directory.
  if (!node.driver.serving) return undefined;
  const { path = resolve(dataDir), system = localSystem, monitor } = directory ?? {};
  const lockDirectory = `${path}/${LOCK_NAME}`;
  const client = nodeClient(node, security, timeoutMs);
  const revoke = (id: number): Promise<unknown> => client.execute({ kind: "leaseRevoke", id });
  const isAlone = (): boolean => node.isOnlyMember;
  const guests = new DeadGuests({ lockDirectory, revoke, isAlone, logger, system });
  const port = new LocalPort({
    node: new ForwardingNode(node, client, nodeClock, () => sharedPeersOf(node, security)),
    admin: node.driver,
    ports,
    lockDirectory,
    system,
    control,
    onConnection: () => {
      // Lease lists from version 0.2.0 do not record which directory they came from, so we must see
      // their owners while they are alive.
      if (monitor?.guestConnected()) guests.look();
    },
    onGone: () => guests.look(),
    onBug: (error, method) =>
      logger.error(`${method} failed because of a bug in d-engine`, { error }),
  });
  await port.listen().catch((error: unknown) => {
    logger.warn("failed to open the local socket; other processes cannot connect", { error });
  });
  monitor?.addRepair(() => port.listen());
  guests.look();
  const relay = new RenewalRelay({
    lockDirectory,
    system,
    renew: (id) => client.execute({ kind: "leaseKeepAlive", id }, { timeoutMs: relayTimeoutMs }),
    warn: (error) => logger.warn("failed to renew the lease of a blocked process", { error }),
  });
  const endRelay = node.driver.ticks.subscribe(() => {
    if (!node.isOnlyMember && node.store.leaseCount > 0) relay.tick();
  });
  return {
    close: async (isLocked) => {
      endRelay();
      await port.close(isLocked);
      guests.close();
      // Not awaited: it settles when the node closes, after pending calls have had time to finish.
      void client.close();
    },
  };
}
