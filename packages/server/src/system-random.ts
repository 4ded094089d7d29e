import type { Random } from "@d-engine/core";

/** The `Random` implementation for production, backed by `Math.random`. */
export const systemRandom: Random = Object.freeze({ next: () => Math.random() });
