import { checkTimeout } from "../../../base/check-timeout.ts";
import { EngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { AbstractKvClient } from "../kv/abstract-kv-client.ts";
import { checkTtl } from "../kv/ttl.ts";
import { ClientSession } from "./client-session.ts";
import { pausesFromNow, repeat } from "./repeat.ts";
import { checkOpenSession, SESSION_DEFAULTS, type SessionOptions } from "./session-options.ts";

/** Maximum number of open sessions per client. */
const sessionsMax = 1_000;

/** The parts of a client that `openSession` needs. */
export interface SessionHost {
  readonly client: AbstractKvClient;
  readonly clock: Clock;
  /** The client's open sessions. */
  readonly sessions: Set<{ abandon(): void }>;
}

/**
 * Opens a session. If the lease grant response is lost, requests a new session and lets the first
 * one expire.
 * @internal
 */
export async function openSession(
  { client, clock, sessions }: SessionHost,
  given?: SessionOptions,
): Promise<ClientSession> {
  checkOpenSession(given);
  const options = given ?? {};
  const { signal } = options;
  const asked = checkTtl(options.ttlMs) ?? SESSION_DEFAULTS.ttlMs;
  const deadlineMs = clock.nowMs() + checkTimeout(options.timeoutMs ?? asked);
  signal?.throwIfAborted();
  if (sessions.size >= sessionsMax) {
    const message = `this client already has ${sessionsMax} open sessions; close some first`;
    throw new EngineError("RATE_LIMITED", message);
  }
  const extraMs = options.timeoutMs === undefined ? pausesFromNow(client.standby) : undefined;
  const grant = { kind: "leaseGrant", id: 0, ttlMs: asked, session: true } as const;
  const sentMs = clock.nowMs();
  const { detail } = await repeat(
    (timeoutMs) => client.execute(grant, { timeoutMs, ...(signal && { signal }) }),
    { clock, deadlineMs, extraMs, signal },
  );
  if (detail?.kind !== "lease") {
    const message = "lease grant response has no lease";
    throw new EngineError("INVALID_RESPONSE", message, { outcome: "unknown" });
  }
  const { id, ttlMs } = detail;
  const onEnd = (ended: ClientSession): void => void sessions.delete(ended);
  const session = new ClientSession({ client, clock, id, ttlMs, sentMs, onEnd });
  sessions.add(session);
  return session;
}
