import type { ScenarioName } from "../scenarios/index.ts";
import { ETCD_TARGETS } from "./etcd-targets.ts";
import type { FigureName } from "./figures.ts";
import { SIZE_TARGETS } from "./size-targets.ts";

/** A performance target, usually a ratio to a reference in the same run. */
export interface Target {
  /** The label in reports. */
  readonly row: string;
  readonly scenario: ScenarioName;
  readonly what: string;
  readonly subject: string;
  readonly to?: string;
  readonly figure: FigureName;
  /** How to aggregate the repetitions. Default: the median. */
  readonly over?: "p99" | "highest";
  readonly bound: { readonly atLeast: number } | { readonly below: number };
}

const perSecond = "perSecond";
const many = "put, 1000 callers";
const one = "put, 1 caller";

const singleNode: readonly Target[] = [
  {
    row: "puts on one node, 1000 callers, to the raw limit",
    scenario: "single-node",
    what: many,
    subject: "embedded",
    to: "raw limit",
    figure: perSecond,
    bound: { atLeast: 0.6 },
  },
  {
    row: "the same with 1 caller",
    scenario: "single-node",
    what: one,
    subject: "embedded",
    to: "raw limit",
    figure: perSecond,
    bound: { atLeast: 0.9 },
  },
  {
    row: "puts on one node, 1000 callers, to etcd",
    scenario: "single-node",
    what: many,
    subject: "embedded",
    to: "etcd, own client",
    figure: perSecond,
    bound: { atLeast: 10 },
  },
  {
    row: "the same with 1 caller",
    scenario: "single-node",
    what: one,
    subject: "embedded",
    to: "etcd, own client",
    figure: perSecond,
    bound: { atLeast: 2 },
  },
];

const threeNodes: readonly Target[] = [
  {
    row: "puts on three nodes, embedded, to etcd",
    scenario: "cluster",
    what: many,
    subject: "embedded",
    to: "etcd, own client",
    figure: perSecond,
    bound: { atLeast: 5 },
  },
  {
    row: "puts on three nodes, network client, to etcd",
    scenario: "client",
    what: many,
    subject: "client",
    to: "etcd, own client",
    figure: perSecond,
    bound: { atLeast: 3 },
  },
  {
    row: "the same, to the npm client etcd3",
    scenario: "client",
    what: many,
    subject: "client",
    to: "etcd, etcd3",
    figure: perSecond,
    bound: { atLeast: 15 },
  },
  {
    row: "linearizable reads on three nodes, to etcd",
    scenario: "reads",
    what: "linearizable read, 1000 callers",
    subject: "embedded",
    to: "etcd, own client",
    figure: perSecond,
    bound: { atLeast: 20 },
  },
  {
    row: "lease reads per second",
    scenario: "reads",
    what: "lease read, 1000 callers",
    subject: "embedded",
    figure: perSecond,
    bound: { atLeast: 1e6 },
  },
  {
    row: "eventual reads per second",
    scenario: "reads",
    what: "eventual read, 1000 callers",
    subject: "embedded",
    figure: perSecond,
    bound: { atLeast: 1e6 },
  },
];

const oneCaller = { scenario: "callers", to: "etcd, own client", figure: perSecond } as const;
const oneRead = "linearizable read, 1 caller";
const idle = { scenario: "idle", what: "a second without calls", figure: "cpuMs" } as const;

const fewCallers: readonly Target[] = [
  {
    row: "puts of one caller on three nodes, network client, to etcd",
    ...oneCaller,
    what: one,
    subject: "client",
    bound: { atLeast: 1.5 },
  },
  {
    row: "linearizable reads of one caller on three nodes, to etcd",
    ...oneCaller,
    what: oneRead,
    subject: "client",
    bound: { atLeast: 1.5 },
  },
  {
    row: "the same inside the leader's process",
    ...oneCaller,
    what: oneRead,
    subject: "embedded",
    // Three times the 1,900 reads/s of version 0.1.0, in a run where etcd did 1,541.
    bound: { atLeast: 3.7 },
  },
  {
    row: "events to 1000 watchers of a key, to etcd",
    ...oneCaller,
    scenario: "events",
    what: "events to 1000 watchers of a key",
    subject: "client",
    bound: { atLeast: 1.5 },
  },
  {
    row: "CPU time of an idle node, ms in a second",
    ...idle,
    subject: "one node",
    bound: { below: 5 },
  },
  {
    row: "CPU time of an idle leader of three, ms in a second",
    ...idle,
    subject: "leader of three",
    bound: { below: 10 },
  },
];

const killed = { scenario: "failover", what: "until a write is served again" } as const;

const operations: readonly Target[] = [
  {
    row: "failover after kill -9, median, in election timeouts",
    ...killed,
    subject: "three nodes",
    figure: "timeouts",
    bound: { below: 1.8 },
  },
  {
    row: "the same, 99 of 100",
    ...killed,
    subject: "three nodes",
    figure: "timeouts",
    over: "p99",
    bound: { below: 2.5 },
  },
  {
    row: "CPU time of a put with 1M keys, to 1k keys",
    scenario: "growth",
    what: "put, 100 callers",
    subject: "1000000 keys",
    to: "1000 keys",
    figure: "cpuMicros",
    bound: { below: 1.5 },
  },
  {
    row: "CPU time of a put with 10k watchers of other keys, to none",
    scenario: "watch",
    what: "put, 100 callers",
    subject: "watchers of other keys",
    to: "no watchers",
    figure: "cpuMicros",
    bound: { below: 1.1 },
  },
  {
    row: "longest block of the event loop by a snapshot of 1M keys, ms",
    scenario: "snapshot",
    what: "put, 100 callers",
    subject: "during a snapshot",
    figure: "blockMs",
    over: "highest",
    bound: { below: 50 },
  },
];

const nextHost = {
  scenario: "shared",
  subject: "the next host",
  figure: "ms",
  over: "p99",
} as const;

const sharedDirectory: readonly Target[] = [
  {
    row: "from kill -9 of a host to a guest's next write, 99 of 100, ms",
    ...nextHost,
    what: "until a write is served again",
    bound: { below: 300 },
  },
  {
    row: "the same, to the first work of the next leader",
    ...nextHost,
    what: "until the next leader works",
    bound: { below: 1_000 },
  },
];

/** The targets, for two processors, 8-byte keys and 256-byte values. */
export const TARGETS: readonly Target[] = [
  ...singleNode,
  ...threeNodes,
  ...fewCallers,
  ...operations,
  ...sharedDirectory,
  ...ETCD_TARGETS,
  ...SIZE_TARGETS,
];
