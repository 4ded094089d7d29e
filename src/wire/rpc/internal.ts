/** Internals for this repository's packages, tests and tools. Applications must not use them. */

export { dialLocal } from "./client/dial-socket.js";
export { COMPRESSION_HEADER, Compressor } from "./http2/compressor.js";
