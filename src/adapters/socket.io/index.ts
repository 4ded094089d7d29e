/**
 * A Socket.IO adapter that carries broadcasts between processes. Start with {@link createAdapter}.
 * @module @d-engine/adapters/socket.io
 */

export { createAdapter } from "./create-adapter.js";
export type { SocketAdapterOptions } from "./options.js";
