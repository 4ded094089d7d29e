/** Internals for this repository's tools, which load faster than the whole simulator. */
export { Prng } from "./prng.js";
