import type { EngineClient } from "@d-engine/client";
import type { AbstractKvClient } from "@d-engine/client/internal";
import { internalsOf } from "@d-engine/coordination/internal";
import { onTestFinished, vi } from "vitest";

/**
 * Stages a race. After `arm`, the worker's lease is revoked just ahead of the client's next
 * transaction, too late for the worker to hear of it. `hasLeft` says whether that has happened.
 *
 * @param client a client that has not written to a queue yet
 * @param workers the prefix of the queue's worker keys, of which there must be one when arming
 */
export function leaveBeforeCommit(
  client: EngineClient & Pick<AbstractKvClient, "execute">,
  workers: string,
) {
  let armedLease: number | undefined;
  let revoked: Promise<unknown> | undefined;
  // The clients of one engine share their session.
  const owner = internalsOf(client).leaseOwner ?? client;
  const openSession = owner.openSession.bind(owner);
  const spy = vi.spyOn(owner, "openSession").mockImplementation(async (options) => {
    const session = await openSession(options);
    const txn = session.txn.bind(session);
    return Object.assign(session, {
      txn() {
        if (armedLease !== undefined) {
          revoked ??= client.execute({ kind: "leaseRevoke", id: armedLease });
        }
        return txn();
      },
    });
  });
  onTestFinished(() => spy.mockRestore());
  return {
    async arm(): Promise<void> {
      armedLease = (await client.range({ prefix: workers })).entries[0]!.lease;
    },
    hasLeft: async (): Promise<boolean> => (await revoked) !== undefined,
  };
}
