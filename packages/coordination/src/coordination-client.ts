import type { EngineClient } from "@d-engine/client";

/**
 * The client that the recipes (locks, elections and so on) use: any engine client, embedded or
 * remote.
 */
export type CoordinationClient = EngineClient;
