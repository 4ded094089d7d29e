import { onTestFinished, vi } from "vitest";
import type { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import type { EngineClient } from "../../src/client/index.ts";
import { internalsOf } from "../../src/coordination/recipe-ports.ts";
import { isWaitingExchange } from "../../src/wire/codec/exchange-encoder.ts";

/**
 * Stages a race. After `arm`, the worker's lease is revoked just ahead of the client's next
 * write, too late for the worker to hear of it. `hasLeft` says whether that has happened.
 *
 * @param client a client that has not written to a queue yet
 * @param workers the prefix of the queue's worker keys, of which there must be one when arming
 */
export function leaveBeforeCommit(
  client: EngineClient & Pick<AbstractKvClient, "execute" | "carry">,
  workers: string,
) {
  let armedLease: number | undefined;
  let revoked: Promise<unknown> | undefined;
  const leave = (): void => {
    const id = armedLease;
    armedLease = undefined;
    if (id !== undefined) revoked = client.execute({ kind: "leaseRevoke", id });
  };
  // A waiting exchange is sent outside the session.
  const carry = client.carry.bind(client);
  const carrySpy = vi.spyOn(client, "carry").mockImplementation((command, options) => {
    if (isWaitingExchange(command)) leave();
    return carry(command, options);
  });
  onTestFinished(() => carrySpy.mockRestore());
  // The clients of one engine share their session.
  const owner = internalsOf(client).leaseOwner ?? client;
  const openSession = owner.openSession.bind(owner);
  const spy = vi.spyOn(owner, "openSession").mockImplementation(async (options) => {
    const session = await openSession(options);
    const write = session.write.bind(session);
    return Object.assign(session, {
      write(...args: Parameters<typeof write>) {
        leave();
        return write(...args);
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
