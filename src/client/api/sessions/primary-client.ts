import { BackendClient } from "../kv/backend-client.ts";
import type { ClientSession } from "./client-session.ts";
import { openSession } from "./open-session.ts";
import type { SessionOptions } from "./session-options.ts";

/**
 * A client that is not itself a session. `BackendClient` cannot open sessions, because
 * `ClientSession` extends it.
 * @internal
 */
export class PrimaryClient extends BackendClient {
  /** See `EngineClient.openSession`. */
  openSession(options?: SessionOptions): Promise<ClientSession> {
    return openSession({ client: this, clock: this.clock, sessions: this.sessions }, options);
  }
}
