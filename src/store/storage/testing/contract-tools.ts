import type { StorageEngine } from "../../../raft/ports/storage-engine.ts";
import type { LogSession } from "./log-session.ts";

/** A storage under test, from first open to disposal. */
export interface LogStoreFixture {
  /** Returns the storage to open. Called again after each restart. */
  storage(): StorageEngine;
  /** Crashes the open storage. `undefined` if that cannot be simulated. */
  readonly crash: (() => void) | undefined;
  /** Deletes all data. The storage is already closed. */
  dispose(): Promise<void>;
}

/** Helpers shared by the contract's test groups. */
export interface ContractTools {
  open(): Promise<LogSession>;
  restart(): Promise<LogSession>;
  fixture(): LogStoreFixture;
  /** Forgets a crashed session, so that it is not closed. */
  forget(): void;
}
