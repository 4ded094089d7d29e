import { resolve } from "node:path";
import { isEngineError } from "../../../base/errors.ts";
import { LOCK_NAME } from "../../../store/storage/directory/data-directory.ts";
import { localSystem } from "../../../store/storage/node/local-system.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { errnoOf } from "../../../store/storage/storage-errors.ts";
import { ForwardingNode } from "../../node/clients/forwarding-node.ts";
import type { ControlPort } from "../control/control-calls.ts";
import { nodeClient, sharedPeersOf } from "../node-client.ts";
import type { StartedKvNode } from "../started-kv-node.ts";
import { DeadGuests } from "./dead-guests.ts";
import { LocalPort } from "./local-port.ts";
import { refuseOldProcesses } from "./old-processes.ts";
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
  let lastRefusal: string | undefined;
  const port = new LocalPort({
    node: new ForwardingNode(node, client, nodeClock, () => sharedPeersOf(node, security)),
    admin: node.driver,
    ports,
    lockDirectory,
    system,
    control,
    checkArrival: () =>
      refuseOldProcesses(path, lockDirectory, system).catch((error: unknown) => {
        // A directory that cannot be listed shows no old process, and must not stop the others.
        if (!isEngineError(error) && errnoOf(error) !== undefined) return;
        if (!isEngineError(error, "VERSION_MISMATCH")) throw error;
        if (error.message !== lastRefusal) logger.error(`refused a process: ${error.message}`);
        lastRefusal = error.message;
        throw error;
      }),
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
