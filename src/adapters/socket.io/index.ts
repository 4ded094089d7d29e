/**
 * A Socket.IO adapter that carries broadcasts between processes. Start with {@link createAdapter}.
 * @module d-engine/adapters/socket.io
 */

export { createAdapter } from "./create-adapter.ts";
export type { SocketAdapterOptions } from "./options.ts";
