import type { Clock } from "../../../src/base/ports/clock.ts";
import type { KeyRecord, Watch, WatchEvent, WatchOptions } from "../../../src/client/index.ts";
import { RemoteWatch } from "../../../src/client/remote/watch/remote-watch.ts";
import type {
  LocalWatch,
  WatchMessage,
  WatchSpec,
} from "../../../src/member/node/watch/local-watch.ts";
import type { KvEvent } from "../../../src/store/kv/history/kv-event.ts";
import { visibleLease } from "../../../src/store/kv/leases/lease.ts";
import { type KvRecord, recordValue } from "../../../src/store/kv/records/record.ts";
import { stringToKey } from "../../../src/wire/codec/key-string.ts";
import type { KeySpan } from "../../../src/wire/codec/kv-command.ts";

export interface BedWatchSetup {
  readonly open: (spec: WatchSpec) => LocalWatch;
  readonly clock: Clock;
  readonly isCut: () => boolean;
  readonly onEnd: (watch: BedWatch) => void;
}

/** Delay for opening a watch or delivering a message, and delay between retries. */
const latencyMs = 1;
const retryMs = 100;

/**
 * Connects the real client-side watch to the real server-side watch through a simulated stream. The
 * stream delivers nothing while the client is cut off, and then resumes where it stopped.
 */
export class BedWatch {
  readonly reader: Watch;
  readonly #remote: RemoteWatch;
  readonly #setup: BedWatchSetup;
  #local: LocalWatch | undefined;
  /**
   * Messages in flight. The queue keeps them in order even if a resumed process fires its timers
   * out of order.
   */
  readonly #inFlight: [LocalWatch, WatchMessage][] = [];
  #isOver = false;

  constructor(span: KeySpan, options: WatchOptions, setup: BedWatchSetup) {
    this.#setup = setup;
    this.#remote = new RemoteWatch(span, options, {
      park: () => this.#local?.close(),
      resume: () => this.#connect(),
      release: () => this.#end(),
    });
    this.reader = this.#remote;
    this.#after(latencyMs, () => this.#connect());
  }

  /** Forwards pending messages, unless the client is cut off. */
  pump(): void {
    const local = this.#local;
    if (local === undefined || this.#setup.isCut()) return;
    try {
      for (let message = local.take(); message !== undefined; message = local.take()) {
        this.#inFlight.push([local, message]);
        this.#after(latencyMs, () => this.#deliver(...this.#inFlight.shift()!));
      }
    } catch (error) {
      this.#local = undefined;
      if (isPermanent(error)) this.break(error);
      else this.#after(retryMs, () => this.#connect());
    }
  }

  /** Fails the watch with `error`. `undefined` means that the client was closed. */
  break(error: unknown): void {
    this.#remote.fail(error);
  }

  #connect(): void {
    if (this.#isOver) return;
    if (this.#setup.isCut()) {
      this.#after(retryMs, () => this.#connect());
      return;
    }
    const created = this.#remote.creation(1);
    if (created.kind !== "create") return;
    const { key, rangeEnd, startRevision, previous, noPut, noDelete } = created;
    const rest = { startRevision, prevKv: previous, noPut, noDelete, progress: true };
    try {
      this.#local = this.#setup.open({ key, rangeEnd, ...rest });
    } catch (error) {
      if (isPermanent(error)) this.break(error);
      else this.#after(retryMs, () => this.#connect());
      return;
    }
    this.#local.onReadable = () => this.pump();
    this.#remote.receive({ kind: "created", id: 1, revision: this.#local.revision });
    this.pump();
  }

  /** Drops messages from a closed stream; the next stream sends them again. */
  #deliver(local: LocalWatch, message: WatchMessage): void {
    if (local !== this.#local || this.#isOver) return;
    if (this.#setup.isCut()) {
      local.close();
      this.#local = undefined;
      this.#after(retryMs, () => this.#connect());
      return;
    }
    const { revision } = message;
    if (message.kind === "progress") {
      this.#remote.receive({ kind: "progress", id: 1, revision });
      return;
    }
    const events = message.events.map(watchEventOf);
    this.#remote.receive({ kind: "events", id: 1, events, revision, bytes: 100 * events.length });
  }

  #end(): void {
    this.#isOver = true;
    this.#local?.close();
    this.#setup.onEnd(this);
  }

  #after(delayMs: number, run: () => void): void {
    this.#setup.clock.setTimer(delayMs, run);
  }
}

/** Whether retrying, on this node or another, would fail the same way. */
function isPermanent(error: unknown): boolean {
  const code = (error as { code?: unknown }).code;
  return code !== "CLUSTER_UNAVAILABLE" && code !== "WATCH_BUFFER_OVERFLOW";
}

function watchEventOf({ key: text, revision, record, previous }: KvEvent): WatchEvent {
  const key = stringToKey(text);
  const before = previous && keyRecordOf(key, previous);
  if (record === undefined) return { kind: "delete", revision, key, previous: before };
  return { kind: "put", revision, record: keyRecordOf(key, record), previous: before };
}

function keyRecordOf(key: Uint8Array, record: KvRecord): KeyRecord {
  const { createRevision, modRevision, version } = record;
  const value = new Uint8Array(recordValue(record));
  return { key, value, createRevision, modRevision, version, lease: visibleLease(record.lease) };
}
