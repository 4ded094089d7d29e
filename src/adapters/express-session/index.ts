/**
 * An express-session store backed by d-engine. Start with {@link sessionStore}.
 * @module d-engine/adapters/express-session
 */

export type { SessionStoreOptions } from "./session-store.ts";
export { sessionStore } from "./session-store.ts";
