import { assertNever } from "../../base/invariant.ts";
import { type ExchangeCommand, emptyExchange } from "../../wire/codec/exchange.ts";
import type {
  AddCommand,
  KeySpan,
  TxnCommand,
  TxnOperation,
  TxnOperationResult,
} from "../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../wire/codec/put-command.ts";
import type { WriteCommand } from "../../wire/codec/write-command.ts";
import { decodeWriteCommand } from "../../wire/codec/write-command-decoder.ts";
import { toName } from "../workload/call.ts";
import { TwinExchange } from "./twin-exchange.ts";
import { keysIn, readTwinRange } from "./twin-range.ts";
import {
  describeResult,
  implicitLeaseIdsFrom,
  pairOf,
  shownLease,
  type TwinEvent,
  type TwinOutcome,
  type TwinRecord,
} from "./twin-record.ts";
import { TwinSessions } from "./twin-sessions.ts";
import { planTwinTxn, type TwinTxnPlan } from "./twin-txn.ts";

interface TwinLease {
  readonly ttlMs: number;
  readonly deadlineMs: number;
  /** The lease's id in the etcd API, if that differs from its own id. */
  readonly alias?: bigint | undefined;
  readonly keysMax?: number | undefined;
}

/** `existed` defaults to whether the command changed an existing key. */
type Done = Omit<TwinOutcome, "revision" | "existed"> & { readonly existed?: boolean };

/**
 * The reference model of the key-value store: simple, slow, and written from the specification
 * instead of the code. It applies each entry once, and defines what every replica must do.
 */
export class TwinStore {
  readonly records = new Map<string, TwinRecord>();
  readonly leases = new Map<number, TwinLease>();
  /** All events, in revision order. */
  readonly events: TwinEvent[] = [];
  revision = 0;
  /** Earlier revisions are compacted. */
  oldestRevision = 0;
  /** The state machine's current time. */
  nowMs = 0;
  readonly #sessions = new TwinSessions();
  /** The alias of each lease that had one. Past revisions show it after the lease has ended. */
  readonly #aliases = new Map<number, bigint>();
  #ownLeases = 0;
  #isChanged = false;

  apply(index: number, bytes: Uint8Array): TwinOutcome {
    const command = decodeWriteCommand(bytes);
    if (command.kind === "none") throw new Error(`entry ${index} has no command`);
    const { stampMs, mark } = command;
    this.nowMs = Math.max(this.nowMs, stampMs ?? 0);
    if (mark === undefined) return this.#once(command, index);
    return this.#sessions.run(mark, this.revision, () => this.#once(command, index));
  }

  /** The ids of explicitly granted leases. */
  get granted(): readonly number[] {
    return [...this.leases.keys()].filter((id) => id < implicitLeaseIdsFrom);
  }

  /** Returns the keys that are attached to a lease, in order. */
  keysOf(id: number): string[] {
    const keys: string[] = [];
    this.records.forEach(({ lease }, key) => {
      if (lease === id) keys.push(key);
    });
    return keys.sort();
  }

  #once(command: WriteCommand, index: number): TwinOutcome {
    const before = this.events.length;
    const done = this.#execute(command, index);
    const existed = done.existed ?? this.events.slice(before).some(({ previous }) => previous);
    if (this.#isChanged) this.revision += 1;
    this.#isChanged = false;
    return { ...done, existed, revision: this.revision };
  }

  #execute(command: WriteCommand, index: number): Done {
    switch (command.kind) {
      case "put": {
        const problem = this.#leaseProblem([command]);
        if (problem !== undefined) return refused(problem);
        if (this.#keepsMissingKey(command)) return refused("KEY_NOT_FOUND");
        this.#write(command);
        return succeeded;
      }
      case "delete":
        this.#remove(toName(command.key));
        return succeeded;
      case "compareAndSwap":
        return this.#swap(command);
      case "deleteRange":
        return { ...succeeded, detail: `${this.#removeSpan(command)} deleted` };
      case "txn":
        return this.#transact(command);
      case "exchange":
        return this.#exchange(command);
      case "add":
        return this.#add(command);
      case "leaseGrant":
        return this.#grant(command, index);
      case "leaseKeepAlive": {
        const id = this.#idOf(command.id, command.alias);
        const lease = this.leases.get(id);
        if (lease === undefined || id >= implicitLeaseIdsFrom) return refused("LEASE_NOT_FOUND");
        this.leases.set(id, { ...lease, deadlineMs: this.nowMs + lease.ttlMs });
        return { ...succeeded, existed: true, detail: `lease ${id} of ${lease.ttlMs} ms` };
      }
      case "leaseRevoke": {
        const id = this.#idOf(command.id, command.alias);
        if (!this.leases.has(id)) return refused("LEASE_NOT_FOUND");
        return { ...succeeded, existed: true, detail: `${this.#end([id])} deleted` };
      }
      case "expire": {
        const due = command.leases.filter(({ id, deadlineMs }) => {
          return this.leases.get(id)?.deadlineMs === deadlineMs && deadlineMs <= this.nowMs;
        });
        this.#end(due.map(({ id }) => id));
        return { ...succeeded, existed: due.length > 0 };
      }
      case "compact":
        if (command.revision > this.revision) return refused("INVALID_REQUEST");
        if (command.revision <= this.oldestRevision) return refused("COMPACTED");
        this.oldestRevision = command.revision;
        return succeeded;
      case "begin":
        // etcd's revisions start at 1.
        if (command.toRevision === undefined) this.revision = Math.max(1, this.revision);
        else if ((command.fromRevision ?? 0) === this.revision) {
          this.revision = command.toRevision;
          this.oldestRevision = command.toRevision;
        }
        return succeeded;
      case "time":
      // Simulations do not use authentication.
      case "auth":
        return succeeded;
      default:
        return assertNever(command);
    }
  }

  #transact(command: TxnCommand): Done {
    const plan = planTwinTxn(this, command);
    const pasts = operationsOf(plan).flatMap((one) => (one.kind === "range" ? [one.revision] : []));
    const missing = pasts.find((revision) => this.#cannotRead(revision));
    if (missing !== undefined) {
      return refused(missing > this.revision ? "INVALID_REQUEST" : "COMPACTED");
    }
    const puts = operationsOf(plan).filter((one) => one.kind === "put");
    if (puts.some((put) => this.#keepsMissingKey(put))) return refused("KEY_NOT_FOUND");
    const problem = this.#leaseProblem(puts);
    if (problem !== undefined) return refused(problem);
    const detail = describeResult({ kind: "txn", ...this.#runTxn(plan) });
    return { succeeded: plan.succeeded, refusal: undefined, detail };
  }

  #exchange(command: ExchangeCommand): Done {
    const write = (key: string, value: string | undefined, ttlMs: number): void =>
      value === undefined
        ? this.#remove(key)
        : this.#put(key, value, this.#createImplicitLease(ttlMs));
    const result = new TwinExchange(
      { records: this.records, revision: this.revision, write },
      command.prefix,
    ).run(command);
    const detail = describeResult(result ?? emptyExchange("unmet"));
    return { succeeded: result !== undefined, existed: false, refusal: undefined, detail };
  }

  #add({ key, increase, decrease, ttlMs }: AddCommand): Done {
    const name = toName(key);
    const held = this.records.get(name);
    const text = held?.value ?? "0";
    const before = /^(0|-?[1-9]\d*)$/.test(text) ? BigInt(text) : undefined;
    const [up, down, max] = [BigInt(increase), BigInt(decrease), 2n ** 53n - 1n];
    const isAdded = before !== undefined && before + up <= max && before - down >= -max;
    if (isAdded)
      this.#put(name, `${before + up - down}`, held?.lease ?? this.#createImplicitLease(ttlMs));
    const record = this.records.get(name);
    const entries = record === undefined ? [] : [pairOf(name, record, false)];
    const revision = this.revision + Number(isAdded);
    const read = { kind: "range", entries, count: entries.length, more: false, revision } as const;
    const detail = describeResult({ kind: "txn", succeeded: isAdded, results: [read] });
    return { succeeded: isAdded, existed: held !== undefined, refusal: undefined, detail };
  }

  #cannotRead(revision: number): boolean {
    return revision > this.revision || (revision !== 0 && revision < this.oldestRevision);
  }

  #swap(command: Extract<WriteCommand, { readonly kind: "compareAndSwap" }>): Done {
    const key = toName(command.key);
    const expected = command.expected === undefined ? undefined : toName(command.expected);
    const existed = this.records.has(key);
    const matches = this.records.get(key)?.value === expected;
    if (matches) this.#put(key, toName(command.value), 0);
    return { ...succeeded, succeeded: matches, existed };
  }

  #grant(command: Extract<WriteCommand, { readonly kind: "leaseGrant" }>, index: number): Done {
    const { ttlMs, alias, keysMax } = command;
    const named = this.#idOf(command.id, alias);
    if (named !== 0 && this.leases.has(named)) return refused("LEASE_EXISTS");
    let id = alias === undefined ? command.id || index : implicitLeaseIdsFrom - index;
    while (this.leases.has(id)) id += alias === undefined ? 1 : -1;
    this.leases.set(id, { ttlMs, deadlineMs: this.nowMs + ttlMs, alias, keysMax });
    if (alias !== undefined) this.#aliases.set(id, alias);
    if (command.session) this.#sessions.begin(id);
    return { ...succeeded, detail: `lease ${id} of ${ttlMs} ms` };
  }

  /** Resolves a lease id or alias. Returns -1 for an unknown alias. */
  #idOf(id: number, alias: bigint | undefined): number {
    if (alias === undefined) return id;
    return [...this.leases].find(([, lease]) => lease.alias === alias)?.[0] ?? -1;
  }

  aliasOf(lease: number): bigint {
    return this.#aliases.get(lease) ?? BigInt(shownLease(lease));
  }

  #runTxn(plan: TwinTxnPlan): { succeeded: boolean; results: TxnOperationResult[] } {
    const results = plan.operations.map((operation): TxnOperationResult => {
      switch (operation.kind) {
        case "put":
          this.#write(operation);
          return { kind: "put" };
        case "deleteRange":
          return { kind: "deleted", deleted: this.#removeSpan(operation) };
        case "range": {
          const present = this.#isChanged ? this.revision + 1 : this.revision;
          const { revision } = operation;
          const records = revision === 0 ? this.records : this.recordsAt(revision);
          return { kind: "range", ...readTwinRange(records, revision || present, operation) };
        }
        case "plan":
          return { kind: "txn", ...this.#runTxn(operation) };
        default:
          return assertNever(operation);
      }
    });
    return { succeeded: plan.succeeded, results };
  }

  recordsAt(revision: number): ReadonlyMap<string, TwinRecord> {
    const records = new Map<string, TwinRecord>();
    for (const event of this.events) {
      if (event.revision > revision) break;
      if (event.record === undefined) records.delete(event.key);
      else records.set(event.key, event.record);
    }
    return records;
  }

  #write(command: PutCommand): void {
    const { key, value, lease = 0, leaseAlias, ttlMs, keepLease, keepValue } = command;
    const name = toName(key);
    const held = this.records.get(name);
    const bound = ttlMs === 0 ? this.#idOf(lease, leaseAlias) : this.#createImplicitLease(ttlMs);
    const content = keepValue ? held!.value : toName(value);
    this.#put(name, content, keepLease ? held!.lease : bound);
  }

  /** Whether a put tries to keep the value or lease of a missing key. */
  #keepsMissingKey({ key, keepLease, keepValue }: PutCommand): boolean {
    return (keepLease || keepValue) === true && !this.records.has(toName(key));
  }

  /** Returns an error code if a lease is missing or would exceed its key limit. */
  #leaseProblem(puts: readonly PutCommand[]): string | undefined {
    const leaseOf = ({ lease = 0, leaseAlias }: PutCommand) => this.#idOf(lease, leaseAlias);
    for (const id of new Set(puts.map(leaseOf).filter((lease) => lease !== 0))) {
      const lease = id >= implicitLeaseIdsFrom ? undefined : this.leases.get(id);
      if (lease === undefined) return "LEASE_NOT_FOUND";
      const added = puts.filter((put) => leaseOf(put) === id).map(({ key }) => toName(key));
      const keys = new Set([...this.keysOf(id), ...added]);
      if (keys.size > (lease.keysMax ?? 1_000)) return "INVALID_REQUEST";
    }
    return undefined;
  }

  /** Creates the implicit lease of a TTL put. Returns 0 if there is no TTL. */
  #createImplicitLease(ttlMs: number): number {
    if (ttlMs === 0) return 0;
    const id = implicitLeaseIdsFrom + this.#ownLeases;
    this.#ownLeases += 1;
    this.leases.set(id, { ttlMs, deadlineMs: this.nowMs + ttlMs });
    return id;
  }

  #put(key: string, value: string, lease: number): void {
    const revision = this.revision + 1;
    const previous = this.records.get(key);
    const record: TwinRecord = {
      value,
      createRevision: previous?.createRevision ?? revision,
      modRevision: revision,
      version: (previous?.version ?? 0) + 1,
      lease,
    };
    this.records.set(key, record);
    this.#changed(key, record, previous);
  }

  #remove(key: string): void {
    const previous = this.records.get(key);
    if (previous === undefined) return;
    this.records.delete(key);
    this.#changed(key, undefined, previous);
  }

  #removeSpan(span: KeySpan): number {
    const keys = keysIn(this.records, span);
    for (const key of keys) this.#remove(key);
    return keys.length;
  }

  /** Removes the leases and their keys, and returns the number of keys deleted. */
  #end(ids: readonly number[]): number {
    let keys = 0;
    for (const id of ids) {
      for (const key of this.keysOf(id)) {
        this.#remove(key);
        keys += 1;
      }
      this.leases.delete(id);
      this.#sessions.end(id);
    }
    return keys;
  }

  /** Records a change. An implicit lease ends when its key is detached from it. */
  #changed(key: string, record: TwinRecord | undefined, previous: TwinRecord | undefined): void {
    this.#isChanged = true;
    this.events.push({ revision: this.revision + 1, key, record, previous });
    if (previous === undefined || previous.lease === record?.lease) return;
    if (previous.lease >= implicitLeaseIdsFrom) {
      this.leases.delete(previous.lease);
    }
  }
}

function operationsOf({ operations }: TwinTxnPlan): Exclude<TxnOperation, TxnCommand>[] {
  return operations.flatMap((one) => (one.kind === "plan" ? operationsOf(one) : [one]));
}

const succeeded: Done = { succeeded: true, refusal: undefined, detail: "" };

function refused(code: string): Done {
  return { succeeded: false, refusal: code, detail: "" };
}
