import type { ChangeSource } from "@d-engine/client/internal";

/** The process whose engine has a data directory open. */
export interface HostInfo {
  readonly pid: number;
  /** The name of its machine. */
  readonly machine: string;
  /** When it took the directory, in milliseconds since 1970. */
  readonly sinceMs: number;
  /** It is this process. */
  readonly isSelf: boolean;
  /** Calls wait for it in vain: it is stopped, or blocked by its own code. It keeps its place until it ends. */
  readonly isSilent?: boolean;
}

/** Who hosts, and each change of that. */
export class HostSource implements ChangeSource<HostInfo | undefined> {
  readonly #listeners = new Set<() => void>();
  current: HostInfo | undefined;
  ended = false;

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  become(host: HostInfo | undefined): void {
    if (this.ended || this.current === host) return;
    this.current = host;
    this.#tell();
  }

  end(): void {
    this.current = undefined;
    this.ended = true;
    this.#tell();
  }

  #tell(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}
