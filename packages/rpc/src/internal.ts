/** Internals for this repository's packages, tests and tools. Applications must not use them. */

export { dialLocal } from "./client/dial-socket.js";
