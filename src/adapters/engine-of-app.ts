import type { EngineClient } from "../client/api/engine-client.ts";

/** An engine that the app owns, such as a `SharedEngine`, `EmbeddedEngine` or `ThreadedEngine`. */
export interface EngineOfApp {
  /** Returns the client for the app to use. */
  client(): EngineClient;
  /** Closes the engine. Called once, after the app has closed. */
  close(): Promise<void>;
}

/** Starts or connects to the app's engine. The app closes the engine on shutdown. */
export type StartEngine = () => EngineOfApp | Promise<EngineOfApp>;
