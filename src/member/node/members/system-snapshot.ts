import { EngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { ChangedPages } from "../../../raft/ports/page-store.ts";
import {
  SNAPSHOT_NAMESPACE,
  type SnapshotRecord,
  type StateRestoration,
  type StateSnapshot,
} from "../../../raft/ports/state-machine.ts";
import { newerVersion } from "../../../wire/codec/unknown-field.ts";
import { placeOf } from "../driver/membership/system-command.ts";
import { checkLevel } from "./feature-levels.ts";
import { InstanceRegistry, REMOVALS_MAX } from "./instance-registry.ts";
import { readAlarmRecord, readSystemRecord, systemRecords } from "./system-records.ts";

/** A snapshot of the system records, followed by the inner state machine's records unchanged. */
export class SystemSnapshot implements StateSnapshot {
  readonly #inner: StateSnapshot;
  /** The system records, copied up front because their number is small and bounded. */
  readonly #own: SnapshotRecord[];

  constructor(own: InstanceRegistry | SnapshotRecord[], inner: StateSnapshot) {
    this.#own = [...(Array.isArray(own) ? own : systemRecords(own))];
    this.#inner = inner;
  }

  get lastApplied(): LogIndex {
    return this.#inner.lastApplied;
  }

  next(bytesMax: number): readonly SnapshotRecord[] {
    if (this.#own.length > 0) return this.#nextOwn(bytesMax);
    const records = this.#inner.next(bytesMax);
    for (const { key } of records) checkInner(key);
    return records;
  }

  get pinnedBytes(): number | undefined {
    return this.#inner.pinnedBytes;
  }

  fork(): StateSnapshot | undefined {
    const inner = this.#inner.fork?.();
    return inner && new SystemSnapshot(this.#own, inner);
  }

  release(): void {
    this.#own.length = 0;
    this.#inner.release();
  }

  #nextOwn(bytesMax: number): readonly SnapshotRecord[] {
    let count = 0;
    for (let bytes = 0; count < this.#own.length && (count === 0 || bytes < bytesMax); count++) {
      const { key, value } = this.#own[count]!;
      bytes += key.length + value.length;
    }
    return this.#own.splice(0, count);
  }
}

/** Rejects keys in a reserved namespace, which a restore would route to the system records. */
function checkInner(key: Uint8Array): void {
  const first = SNAPSHOT_NAMESPACE.stateMachineFrom;
  if (key.length > 0 && key[0]! >= first) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `the state machine's snapshot has a key that begins with ${key[0] ?? "nothing"}; its keys ` +
      `must begin with a byte from ${first} to 255`,
  );
}

/** Builds a new registry and inner state alongside the ones in use. */
export class SystemRestoration implements StateRestoration {
  readonly #inner: StateRestoration;
  readonly #install: (registry: InstanceRegistry) => void;
  readonly #registry = new InstanceRegistry();
  #lastKey: Uint8Array = new Uint8Array(0);
  #isInner = false;

  constructor(inner: StateRestoration, install: (registry: InstanceRegistry) => void) {
    this.#inner = inner;
    this.#install = install;
  }

  /** @internal */
  get changedPages(): ChangedPages | undefined {
    return this.#inner.changedPages;
  }

  /** @internal */
  abandon(): void {
    this.#inner.abandon?.();
  }

  add(record: SnapshotRecord): void {
    const namespace = record.key[0] ?? 0;
    if (namespace >= SNAPSHOT_NAMESPACE.stateMachineFrom) {
      this.#isInner = true;
      this.#inner.add(record);
      return;
    }
    if (namespace !== SNAPSHOT_NAMESPACE.system) {
      throw newerVersion(
        `the snapshot has a record in unknown namespace 0x${namespace.toString(16)}`,
      );
    }
    this.#addOwn(record);
  }

  /** If the inner state machine throws, the registry stays unchanged too. */
  finish(lastApplied: LogIndex): void {
    this.#inner.finish(lastApplied);
    this.#install(this.#registry);
  }

  #addOwn(record: SnapshotRecord): void {
    const read = readAlarmRecord(record) ?? readSystemRecord(record);
    if (this.#isInner || !isAfter(record.key, this.#lastKey)) {
      corrupt("are out of order or contain a duplicate");
    }
    this.#lastKey = new Uint8Array(record.key);
    if (!("kind" in read)) {
      this.#registry.alarms = [...this.#registry.alarms, read];
      return;
    }
    if (read.kind === "level") {
      checkLevel(read.level);
      this.#registry.raiseLevel(read.level);
      return;
    }
    if (read.kind === "place") {
      const { nodeId, address, zone, profile } = read;
      const instanceId = this.#registry.instanceOf(nodeId);
      if (instanceId === undefined)
        corrupt(`have an address for node ${nodeId} but no instance ID`);
      this.#registry.place(nodeId, instanceId, placeOf(address, zone, profile));
      return;
    }
    if (read.kind === "reservation") {
      const { nodeId, promotion, index } = read;
      this.#registry.reservations.reserve(nodeId, { promotion, index });
      return;
    }
    if (read.kind === "highestId") {
      this.#registry.reservations.retire(read.nodeId);
      return;
    }
    if (read.kind === "expected") {
      this.#registry.expected = { nodeId: read.nodeId, address: read.address };
      return;
    }
    const { nodeId, instanceId } = read;
    if (read.kind === "instance") {
      this.#registry.restoreInstance(nodeId, instanceId);
      return;
    }
    if (this.#registry.removals.length === REMOVALS_MAX) {
      corrupt(`list more than ${REMOVALS_MAX} removed nodes`);
    }
    this.#registry.remember(nodeId, { instanceId, index: read.index });
  }
}

/** Compares in byte order. Neither key may be a prefix of the other. */
function isAfter(key: Uint8Array, before: Uint8Array): boolean {
  const at = key.findIndex((byte, i) => byte !== before[i]);
  return at >= 0 && key[at]! > (before[at] ?? -1);
}

function corrupt(what: string): never {
  throw new EngineError("DATA_CORRUPTION", `the system records in the snapshot ${what}`);
}
