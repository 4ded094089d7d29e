import type { EngineClient } from "@d-engine/client";

/** The client that recipes run on: any engine client, embedded or remote. */
export type CoordinationClient = EngineClient;
