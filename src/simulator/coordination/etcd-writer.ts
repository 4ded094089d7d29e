import { EngineError, isEngineError } from "../../base/errors.ts";
import type { WriteOutcome } from "../../store/kv/write-outcome.ts";
import type { Compare, KvCommand, RangeQuery, TxnOperation } from "../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../wire/codec/put-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { toBytes } from "../workload/call.ts";
import { type Ended, PROGRAM_PREFIX, type Program } from "./program.ts";

/** Lease ids chosen by etcd clients. There are only a few, so that programs collide. */
const aliases = [-1n, 2n ** 52n, 2n ** 63n - 1n];

/** Errors that depend on the store's state when the command is applied. */
const stateErrors = new Set(["KEY_NOT_FOUND", "LEASE_NOT_FOUND", "LEASE_EXISTS", "COMPACTED"]);

/** Sends commands specific to the etcd API directly to the leader, as that API does. */
export class EtcdWriter {
  readonly #program: Program;
  readonly #slab = new Slab();
  /** The last known leader's id, or 0 if unknown. */
  #leader = 0;

  constructor(program: Program) {
    this.#program = program;
  }

  async write(): Promise<void> {
    const { random } = this.#program;
    const what = random.weighted({ begin: 1, grant: 4, renew: 1, revoke: 1, put: 4, txn: 12 });
    if (what === "txn") return await this.#transact();
    const ended = await this.#ask(this.#commandOf(what));
    if (ended?.status === "ok") this.#program.seen.acknowledge(ended.value.revision);
  }

  #commandOf(what: "begin" | "grant" | "renew" | "revoke" | "put"): KvCommand {
    const { random, cluster } = this.#program;
    const alias = random.pick(aliases);
    switch (what) {
      case "begin":
        return { kind: "begin" };
      case "grant": {
        const ttlMs = Math.round(random.uniform(...cluster.plan.coordination!.ttlMs));
        const keysMax = random.pick([1, 2, 5_000]);
        return { kind: "leaseGrant", id: 0, alias, ttlMs, session: false, keysMax };
      }
      case "renew":
        return { kind: "leaseKeepAlive", id: 0, alias };
      case "revoke":
        return { kind: "leaseRevoke", id: 0, alias };
      case "put":
        return { ...this.#put(), leaseAlias: alias };
    }
  }

  /** Compares a lease, writes one key, keeps another's value, and reads a past revision. */
  async #transact(): Promise<void> {
    const { random, seen } = this.#program;
    const put = this.#put();
    const bound = random.chance(0.3) ? { ...put, leaseAlias: random.pick(aliases) } : put;
    const other = toBytes(this.#program.key());
    const keeping = { ...put, key: other, value: toBytes(""), keepValue: true };
    const isOther = Buffer.compare(put.key, other) !== 0;
    const back = random.between(0, 60);
    const success: TxnOperation[] = [
      bound,
      ...(isOther && random.chance(0.7) ? [keeping] : []),
      rangeAt(random.chance(0.7) ? Math.max(0, seen.acknowledged - back) : 0),
    ];
    const compare: Compare = {
      ...{ key: other, rangeEnd: undefined, target: "lease", number: 0, value: toBytes("") },
      result: random.pick(["equal", "notEqual", "greater", "less"] as const),
      alias: random.pick([...aliases, 0n]),
    };
    const failure = [put, rangeAt(0)];
    const ended = await this.#ask({ kind: "txn", compares: [compare], success, failure });
    if (ended === undefined) return;
    if (ended.status === "ok") seen.acknowledge(ended.value.revision);
    seen.txns.push({ attempt: String.fromCharCode(...put.value), ended });
  }

  #put(): PutCommand {
    const { random, name } = this.#program;
    const key = random.chance(0.8) ? this.#program.key() : `${PROGRAM_PREFIX}${name}/etcd`;
    const value = toBytes(this.#program.attempt());
    return { kind: "put", key: toBytes(key), value, ttlMs: 0 };
  }

  /** Sends a write to the presumed leader. Returns `undefined` if that node is down. */
  async #ask(command: KvCommand): Promise<Ended<WriteOutcome> | undefined> {
    const { cluster, random } = this.#program;
    const enrolled = cluster.nodes.filter(({ isEnrolled }) => isEnrolled);
    const node = this.#leader === 0 ? random.pick(enrolled) : cluster.node(this.#leader);
    const { process, program } = node;
    this.#leader = 0;
    if (process === undefined || program === undefined) return undefined;
    const bytes = encodeKvWrite(this.#slab, command);
    const { timeoutMs } = cluster.plan.workload;
    const ended = await this.#program.call(() => {
      return new Promise<WriteOutcome>((resolve, reject) => {
        process.whenEnded(() => reject(new EngineError("OUTCOME_UNKNOWN", "the node exited")));
        process.enter(() => {
          program.kv.write(bytes, { timeoutMs }).then(resolve, (error: unknown) => {
            if (isEngineError(error)) this.#leader = error.leader?.leaderId ?? 0;
            reject(error);
          });
        });
      });
    });
    if (ended.status === "ok") this.#leader = node.id;
    if (ended.status === "ok") cluster.coverage.add("write of etcd's API answered");
    else if (stateErrors.has(ended.code))
      cluster.coverage.add("write of etcd's API refused when applied");
    return ended;
  }
}

function rangeAt(revision: number): RangeQuery {
  return {
    ...{ kind: "range", key: toBytes(PROGRAM_PREFIX), rangeEnd: toBytes("p0"), limit: 0, revision },
    ...{ keysOnly: false, countOnly: false, descending: false },
  };
}
