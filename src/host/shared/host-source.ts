import type { ChangeSource } from "../../client/api/changes.ts";

/** The process whose engine has a data directory open. */
export interface HostInfo {
  readonly pid: number;
  /** The host name of the process's machine. */
  readonly machine: string;
  /** When the process locked the directory, in milliseconds since the Unix epoch. */
  readonly sinceMs: number;
  /** Whether the host is the current process. */
  readonly isSelf: boolean;
  /**
   * Whether the host is unresponsive because it is suspended or its event loop is blocked. It
   * remains the host until it exits.
   */
  readonly isSilent?: boolean;
}

/** Tracks the current host and notifies subscribers of changes. */
export class HostSource implements ChangeSource<HostInfo | undefined> {
  readonly #listeners = new Set<() => void>();
  current: HostInfo | undefined;
  /** Whether a host is serving. `current` may still be `undefined` if it has no holder record. */
  isPresent = false;
  ended = false;

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  become(host: HostInfo | undefined, isPresent = host !== undefined): void {
    if (this.ended || (this.current === host && this.isPresent === isPresent)) return;
    this.current = host;
    this.isPresent = isPresent;
    this.#notify();
  }

  end(): void {
    this.current = undefined;
    this.isPresent = false;
    this.ended = true;
    this.#notify();
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}
