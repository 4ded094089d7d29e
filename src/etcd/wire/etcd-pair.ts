import { isAlias } from "../../store/kv/leases/lease.ts";
import type { ListedPair } from "../../store/kv/query/read-range.ts";
import type { LeaseNames } from "../../store/kv/store-state.ts";
import type { KvPair } from "../../wire/codec/kv-command.ts";
import type { KvAnswer, Pairs } from "./kv-answers.ts";

/** A key-value pair as etcd clients see it. */
export interface EtcdPair extends ListedPair {
  /** The lease ID that etcd clients use, if it differs from the native ID. */
  readonly leaseAlias?: bigint;
}

export type AliasSource = Pick<LeaseNames, "aliasOf" | "hasNoAliases">;

/** Adds the lease's alias to a pair, if it has one. */
export function etcdPair(pair: KvPair, leases: AliasSource): EtcdPair {
  if (pair.lease === 0 || leases.hasNoAliases) return pair;
  const leaseAlias = leases.aliasOf(pair.lease);
  return isAlias(leaseAlias) ? { ...pair, leaseAlias } : pair;
}

function etcdPairs(pairs: Pairs, leases: LeaseNames): Pairs {
  return "pieces" in pairs ? pairs : pairs.map((pair) => etcdPair(pair, leases));
}

/** Adds lease aliases to all pairs in a response. */
export function etcdAnswer(answer: KvAnswer, leases: LeaseNames): KvAnswer {
  if (leases.hasNoAliases) return answer;
  if (answer.kind === "txn") {
    return { ...answer, answers: answer.answers.map((inner) => etcdAnswer(inner, leases)) };
  }
  return answer.kind === "range"
    ? { ...answer, entries: etcdPairs(answer.entries, leases) }
    : { ...answer, previous: etcdPairs(answer.previous, leases) };
}
