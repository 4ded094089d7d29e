/**
 * An express-session store backed by d-engine. Start with {@link sessionStore}.
 * @module @d-engine/adapters/express-session
 */

export type { SessionStoreOptions } from "./session-store.js";
export { sessionStore } from "./session-store.js";
