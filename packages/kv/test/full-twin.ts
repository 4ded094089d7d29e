import type { Compare, KvCommand, SessionMark, TxnCommand, TxnOperation } from "@d-engine/codec";
import { text } from "./commands.js";

/**
 * A slow, obviously correct reference model of the whole store. It keeps every version of
 * everything and scans it all for each query. Keys and values are one-byte strings.
 */
export interface FullRecord {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** The lease as clients see it. */
  readonly lease: number;
}

export interface FullEvent {
  readonly revision: number;
  readonly key: string;
  readonly record: FullRecord | undefined;
  readonly previous: FullRecord | undefined;
}

export type FullCommand =
  | KvCommand
  | { readonly kind: "delete"; readonly key: Uint8Array }
  | {
      readonly kind: "compareAndSwap";
      readonly key: Uint8Array;
      readonly expected: Uint8Array | undefined;
      readonly value: Uint8Array;
    };

/** A command's outcome, with only the code of a refusal. */
export interface FullOutcome {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly existed: boolean;
  readonly refused?: string;
  readonly detail?: unknown;
}

interface TwinLease {
  readonly ttlMs: number;
  deadlineMs: number;
  readonly session: boolean;
  /** The key, if this is the implicit lease of a put. */
  readonly ownKey: string | undefined;
  readonly keysMax?: number;
}

interface TwinSession {
  acknowledged: number;
  readonly outcomes: Map<number, FullOutcome>;
}

type Lifetime = { readonly [Name in "ttlMs" | "lease"]?: number } & {
  readonly keepLease?: boolean;
  readonly keepValue?: boolean;
  readonly leaseAlias?: bigint;
};
type State = ReadonlyMap<string, FullRecord>;

export class FullTwin {
  /** The state at each revision, starting at 0. */
  readonly states: State[] = [new Map()];
  readonly events: FullEvent[] = [];
  readonly leases = new Map<string, TwinLease>();
  readonly sessions = new Map<string, TwinSession>();
  oldest = 0;
  /** Whether revision 1 was created by `begin`. */
  hasBegun = false;
  nowMs = 0;
  /** The etcd lease ID of each record, kept even after the lease ends. */
  readonly aliases = new WeakMap<FullRecord, bigint>();
  /** Native lease IDs by alias, including ended leases. */
  readonly #ids = new Map<bigint, number>();
  #draft = new Map<string, FullRecord>();
  #made: FullEvent[] = [];
  /** Each key's lease, including implicit ones. */
  readonly #bound = new Map<string, string>();

  get revision(): number {
    return this.states.length - 1;
  }

  run(index: number, command: FullCommand, stampMs?: number, mark?: SessionMark): FullOutcome {
    if (stampMs !== undefined) this.nowMs = Math.max(this.nowMs, stampMs);
    if (mark === undefined) return this.#runOnce(index, command);
    const session = this.sessions.get(`${mark.id}`);
    if (session === undefined) return this.#refused("SESSION_EXPIRED");
    session.acknowledged = Math.max(session.acknowledged, mark.acknowledged);
    for (const sequence of session.outcomes.keys()) {
      if (sequence <= session.acknowledged) session.outcomes.delete(sequence);
    }
    if (mark.sequence <= session.acknowledged) return this.#refused("INVALID_REQUEST");
    const known = session.outcomes.get(mark.sequence);
    if (known !== undefined) return known;
    const outcome = this.#runOnce(index, command);
    this.sessions.get(`${mark.id}`)?.outcomes.set(mark.sequence, outcome);
    return outcome;
  }

  /** Returns a lease's keys in byte order. */
  keysOf(lease: string): string[] {
    return [...this.#bound]
      .filter(([, id]) => id === lease)
      .map(([key]) => key)
      .sort();
  }

  /** Returns a range's records at a revision, in byte order. */
  range(revision: number, from: string, to: string | undefined): FullRecord[] {
    return inRange(this.states[revision]!, from, to);
  }

  #runOnce(index: number, command: FullCommand): FullOutcome {
    this.#draft = new Map(this.states.at(-1));
    this.#made = [];
    const outcome = this.#execute(index, command);
    if (typeof outcome === "string") return this.#refused(outcome);
    if (this.#made.length > 0) {
      this.states.push(this.#draft);
      this.events.push(...this.#made);
    }
    return { ...outcome, revision: this.revision };
  }

  #refused(refused: string): FullOutcome {
    return { succeeded: false, revision: this.revision, existed: false, refused };
  }

  /** Returns the outcome, or a refusal's code. */
  #execute(index: number, command: FullCommand): Omit<FullOutcome, "revision"> | string {
    switch (command.kind) {
      case "delete":
        return { succeeded: true, existed: this.#delete(text(command.key)) };
      case "compareAndSwap": {
        const held = this.#draft.get(text(command.key))?.value;
        const expected = command.expected === undefined ? undefined : text(command.expected);
        if (held !== expected) return { succeeded: false, existed: held !== undefined };
        return { succeeded: true, existed: this.#put(command.key, command.value) };
      }
      case "put":
        return (
          this.#leaseProblem([command]) ??
          (keepsPart(command) && !this.#draft.has(text(command.key))
            ? "KEY_NOT_FOUND"
            : undefined) ?? {
            succeeded: true,
            existed: this.#put(command.key, command.value, command),
          }
        );
      case "deleteRange": {
        const deleted = this.#deleteAll(command.key, command.rangeEnd);
        return { succeeded: true, existed: deleted > 0, detail: { kind: "deleted", deleted } };
      }
      case "txn":
        return this.#txn(command);
      case "compact":
        if (command.revision > this.revision) return "INVALID_REQUEST";
        if (command.revision <= this.oldest) return "COMPACTED";
        this.oldest = command.revision;
        return { succeeded: true, existed: false };
      case "begin":
        if (this.revision > 0) return { succeeded: true, existed: false };
        this.hasBegun = true;
        this.states.push(new Map());
        return { succeeded: true, existed: false };
      case "time":
      // The model does not cover authentication.
      case "auth":
        return { succeeded: true, existed: false };
      case "leaseGrant": {
        const { ttlMs, session, alias, keysMax } = command;
        let id = this.#idOf(command.id, alias);
        if (id !== 0 && this.leases.has(`${id}`)) return "LEASE_EXISTS";
        if (alias !== undefined) id = 2 ** 52 - index;
        else if (id === 0) for (id = index; this.leases.has(`${id}`); ) id++;
        if (alias !== undefined) this.#ids.set(alias, id);
        const deadlineMs = this.nowMs + ttlMs;
        const others = keysMax === undefined ? {} : { keysMax };
        this.leases.set(`${id}`, { ttlMs, deadlineMs, session, ownKey: undefined, ...others });
        if (session) this.sessions.set(`${id}`, { acknowledged: 0, outcomes: new Map() });
        return { succeeded: true, existed: false, detail: { kind: "lease", id, ttlMs } };
      }
      case "leaseKeepAlive": {
        const id = this.#idOf(command.id, command.alias);
        const lease = this.leases.get(`${id}`);
        if (lease === undefined) return "LEASE_NOT_FOUND";
        lease.deadlineMs = this.nowMs + lease.ttlMs;
        const detail = { kind: "lease", id, ttlMs: lease.ttlMs };
        return { succeeded: true, existed: true, detail };
      }
      case "leaseRevoke": {
        const id = this.#idOf(command.id, command.alias);
        if (!this.leases.has(`${id}`)) return "LEASE_NOT_FOUND";
        const deleted = this.#end(`${id}`);
        return { succeeded: true, existed: true, detail: { kind: "deleted", deleted } };
      }
      case "expire": {
        let ended = 0;
        for (const { id, deadlineMs } of command.leases) {
          const name = this.#nameOf(id);
          const lease = this.leases.get(name);
          if (lease?.deadlineMs !== deadlineMs || deadlineMs > this.nowMs) continue;
          this.#end(name);
          ended++;
        }
        return { succeeded: true, existed: ended > 0 };
      }
    }
  }

  /** Implicit leases are named by their sequence number, as in the machine. */
  #nameOf(id: number): string {
    return id >= 2 ** 52 ? `own ${id - 2 ** 52}` : `${id}`;
  }

  #idOf(id: number, alias: bigint | undefined): number {
    return alias === undefined ? id : (this.#ids.get(alias) ?? -1);
  }

  /** Returns the error code for the first lease that is missing or would exceed its key limit. */
  #leaseProblem(puts: readonly (Lifetime & { readonly key: Uint8Array })[]): string | undefined {
    const bound = puts.map(({ key, lease = 0, leaseAlias }) => ({
      key: text(key),
      lease: `${this.#idOf(lease, leaseAlias)}`,
    }));
    for (const { lease } of bound.filter((put) => put.lease !== "0")) {
      const found = this.leases.get(lease);
      if (found === undefined) return "LEASE_NOT_FOUND";
      const added = bound.filter((put) => put.lease === lease).map(({ key }) => key);
      const keys = new Set([...this.keysOf(lease), ...added]);
      if (keys.size > (found.keysMax ?? 1_000)) return "INVALID_REQUEST";
    }
    return undefined;
  }

  #ownLeases = 0;

  #put(
    keyBytes: Uint8Array,
    value: Uint8Array,
    { ttlMs = 0, keepLease, keepValue, ...others }: Lifetime = {},
  ): boolean {
    const lease = this.#idOf(others.lease ?? 0, others.leaseAlias);
    const key = text(keyBytes);
    const previous = this.#draft.get(key);
    const revision = this.revision + 1;
    if (!keepLease) this.#unbind(key);
    if (lease !== 0) this.#bound.set(key, `${lease}`);
    if (ttlMs !== 0) {
      const name = `own ${this.#ownLeases++}`;
      this.#bound.set(key, name);
      const deadlineMs = this.nowMs + ttlMs;
      this.leases.set(name, { ttlMs, deadlineMs, session: false, ownKey: key });
    }
    const record = {
      key,
      value: (keepValue && previous?.value) || text(value),
      createRevision: previous?.createRevision ?? revision,
      modRevision: revision,
      version: (previous?.version ?? 0) + 1,
      lease: keepLease ? (previous?.lease ?? 0) : lease,
    };
    const kept = previous === undefined ? undefined : this.aliases.get(previous);
    this.aliases.set(record, (keepLease ? kept : others.leaseAlias) ?? BigInt(record.lease));
    this.#draft.set(key, record);
    this.#made.push({ revision, key, record, previous });
    return previous !== undefined;
  }

  #delete(key: string): boolean {
    const previous = this.#draft.get(key);
    if (previous === undefined) return false;
    this.#unbind(key);
    this.#draft.delete(key);
    this.#made.push({ revision: this.revision + 1, key, record: undefined, previous });
    return true;
  }

  #unbind(key: string): void {
    const lease = this.#bound.get(key);
    if (lease === undefined) return;
    this.#bound.delete(key);
    if (this.leases.get(lease)?.ownKey !== undefined) this.leases.delete(lease);
  }

  #deleteAll(from: Uint8Array, to: Uint8Array | undefined): number {
    const found = inRange(this.#draft, text(from), to === undefined ? undefined : text(to));
    for (const { key } of found) this.#delete(key);
    return found.length;
  }

  #end(lease: string): number {
    const keys = this.keysOf(lease);
    for (const key of keys) this.#delete(key);
    this.leases.delete(lease);
    this.sessions.delete(lease);
    return keys.length;
  }

  #txn(txn: TxnCommand): Omit<FullOutcome, "revision"> | string {
    const before = this.states.at(-1)!;
    const puts = operationsTaken(before, txn, this.aliases).filter(
      (operation) => operation.kind === "put",
    );
    if (puts.some((put) => keepsPart(put) && !before.has(text(put.key)))) {
      return "KEY_NOT_FOUND";
    }
    const problem = this.#leaseProblem(puts);
    if (problem !== undefined) return problem;
    let existed = false;
    const { aliases } = this;
    const run = (part: TxnCommand): { succeeded: boolean; results: unknown[] } => {
      const succeeded = part.compares.every((compare) => holds(before, compare, aliases));
      const results = (succeeded ? part.success : part.failure).map((operation) => {
        if (operation.kind === "txn") return { kind: "txn", ...run(operation) };
        if (operation.kind === "put") {
          existed = this.#put(operation.key, operation.value, operation) || existed;
          return { kind: "put" };
        }
        const { key, rangeEnd } = operation;
        if (operation.kind === "deleteRange") {
          const deleted = this.#deleteAll(key, rangeEnd);
          existed ||= deleted > 0;
          return { kind: "deleted", deleted };
        }
        const to = rangeEnd === undefined ? undefined : text(rangeEnd);
        const revision = this.revision + (this.#made.length > 0 ? 1 : 0);
        return { kind: "range", revision, found: inRange(this.#draft, text(key), to) };
      });
      return { succeeded, results };
    };
    const result = run(txn);
    return { succeeded: result.succeeded, existed, detail: { kind: "txn", ...result } };
  }
}

function keepsPart({ keepLease, keepValue }: Lifetime): boolean {
  return keepLease === true || keepValue === true;
}

/** Evaluates a transaction's compares up front and returns the operations that will run. */
function operationsTaken(
  before: State,
  txn: TxnCommand,
  aliases: FullTwin["aliases"],
): Exclude<TxnOperation, TxnCommand>[] {
  const succeeded = txn.compares.every((compare) => holds(before, compare, aliases));
  return (succeeded ? txn.success : txn.failure).flatMap((operation) =>
    operation.kind === "txn" ? operationsTaken(before, operation, aliases) : [operation],
  );
}

function holds(state: State, compare: Compare, aliases: FullTwin["aliases"]): boolean {
  const to = compare.rangeEnd === undefined ? undefined : text(compare.rangeEnd);
  const found: (FullRecord | undefined)[] = inRange(state, text(compare.key), to);
  const { target, alias } = compare;
  if (target === "count") return fits(found.length, compare.number, compare.result);
  if (found.length === 0) found.push(undefined);
  return found.every((record) => {
    if (target === "value" && record === undefined) return false;
    const isOfEtcd = target === "lease" && alias !== undefined;
    const number = record?.[target] ?? 0;
    const named = record === undefined ? 0n : aliases.get(record)!;
    const held = target === "value" ? record!.value : isOfEtcd ? named : number;
    const given = target === "value" ? text(compare.value) : isOfEtcd ? alias : compare.number;
    return fits(held, given, compare.result);
  });
}

function fits<T>(held: T, given: T, result: Compare["result"]): boolean {
  if (result === "equal") return held === given;
  if (result === "notEqual") return held !== given;
  return result === "greater" ? held > given : held < given;
}

function inRange(state: State, from: string, to: string | undefined): FullRecord[] {
  const all = [...state.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  if (to === undefined) return all.filter(({ key }) => key === from);
  return all.filter(({ key }) => key >= from && (to === "" || key < to));
}
