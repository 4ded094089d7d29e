import type { EngineClient } from "../client/api/engine-client.ts";

/** Any engine client, embedded or remote. Locks, elections and other recipes accept it. */
export type CoordinationClient = EngineClient;
