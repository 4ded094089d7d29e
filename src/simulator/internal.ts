/** Internals for this repository's tools, which load faster than the whole simulator. */
export { Prng } from "./prng.js";
export { runInWorkers, serveSeeds } from "./seed-workers.js";
export { EventQueue, type ScheduledEvent } from "./world/event-queue.js";
export { World } from "./world/world.js";
