import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { LazySession } from "../../client/api/sessions/lazy-session.ts";
import { internalsOf } from "../../coordination/recipe-ports.ts";

/** The session is closed once it has been unused for this long, so an idle queue costs nothing. */
const idleMs = 20_000;

const sessions = new WeakMap<EngineClient, LazySession>();

/** Returns the session through which all queues of `client` write. An engine's clients share it. */
export function sessionOf(client: EngineClient): LazySession {
  const owner = internalsOf(client).leaseOwner ?? client;
  const session = sessions.get(owner) ?? newSession(owner);
  sessions.set(owner, session);
  return session;
}

function newSession(client: EngineClient): LazySession {
  const lazy = new LazySession({
    clock: AbstractKvClient.clockOf(client),
    idleMs: () => idleMs,
    open: async () => {
      const session = await client.openSession();
      // A write that is in flight when a handler blocks must still get its result.
      session.outlastBlocks();
      return session;
    },
  });
  // The timer of a remote client would keep the process alive.
  internalsOf(client).onClose?.(() => lazy.stop());
  return lazy;
}
