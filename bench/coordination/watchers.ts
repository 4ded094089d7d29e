import type { EngineClient, Watch } from "d-engine";

/** Single-key watchers, each with its own read loop. */
export class Watchers {
  /** Total events received by all watchers. */
  seen = 0;
  readonly #watches: Watch[] = [];
  readonly #loops: Promise<void>[] = [];
  #onSeen: { readonly count: number; readonly resolve: () => void } | undefined;

  /** Opens one watcher per key and waits until all are ready. */
  async open(client: EngineClient, keys: readonly Uint8Array[]): Promise<void> {
    const opened = keys.map((key) => client.watch(key));
    this.#watches.push(...opened);
    for (const watch of opened) this.#loops.push(this.#read(watch));
    await Promise.all(opened.map((watch) => watch.ready()));
  }

  /** Resolves once `count` events have been received in total. */
  reached(count: number): Promise<void> {
    if (this.seen >= count) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onSeen = { count, resolve };
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.#watches.map((watch) => watch.return?.()));
    await Promise.all(this.#loops);
  }

  async #read(watch: Watch): Promise<void> {
    for await (const { events } of watch) {
      this.seen += events.length;
      if (this.#onSeen === undefined || this.seen < this.#onSeen.count) continue;
      this.#onSeen.resolve();
      this.#onSeen = undefined;
    }
  }
}
