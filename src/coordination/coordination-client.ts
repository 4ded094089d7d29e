import type { EngineClient } from "@d-engine/client";

/** Any engine client, embedded or remote. Locks, elections and other recipes accept it. */
export type CoordinationClient = EngineClient;
