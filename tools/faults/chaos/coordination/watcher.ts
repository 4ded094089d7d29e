import type { EngineClient, Watch, WatchEvent } from "d-engine/client";
import { isEngineError } from "d-engine/client";
import type { SeenEvent, Sighting } from "./sighting.ts";

export interface WatcherOptions {
  readonly name: string;
  readonly client: EngineClient;
  readonly record: (sighting: Sighting) => void;
  readonly signal: AbortSignal;
  /** Only keys that sort before this one are watched. Defaults to all keys. */
  readonly below: string | undefined;
}

/**
 * Watches all keys until the signal aborts. If a watch fails with an expected error, starts a new
 * one and records the boundary, so that the checker knows about the gap.
 */
export async function watchEverything(options: WatcherOptions): Promise<void> {
  const { name, client, record, signal, below } = options;
  for (let number = 1; !signal.aborted; number++) {
    const watch = `${name}/${number}`;
    let begun: Watch | undefined;
    try {
      const running = client.watch({ start: "", end: below }, { signal });
      const afterRevision = await running.ready();
      begun = running;
      record({ kind: "watch began", watch, afterRevision });
      await follow(watch, running, options);
    } catch (error) {
      if (!signal.aborted && !isExpected(error)) {
        record({ kind: "problem", who: watch, what: String(error) });
        return;
      }
    } finally {
      if (begun !== undefined) {
        record({ kind: "watch ended", watch, untilRevision: begun.revision });
      }
    }
  }
}

async function follow(watch: string, running: Watch, { record }: WatcherOptions): Promise<void> {
  for await (const { revision, events } of running) {
    record({ kind: "batch", watch, revision, events: events.map(seen) });
  }
}

const text = new TextDecoder();

function seen(event: WatchEvent): SeenEvent {
  const { kind, revision } = event;
  if (event.kind === "delete") return { kind, revision, key: text.decode(event.key), value: "" };
  const { key, value } = event.record;
  return { kind, revision, key: text.decode(key), value: text.decode(value) };
}

/** Whether a watch may fail with this error while nodes are killed, partitioned or lagging. */
function isExpected(error: unknown): boolean {
  return (
    isEngineError(error, "COMPACTED") ||
    isEngineError(error, "CLUSTER_UNAVAILABLE") ||
    isEngineError(error, "WATCH_BUFFER_OVERFLOW")
  );
}
