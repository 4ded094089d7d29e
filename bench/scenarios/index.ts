import { sizeCached } from "../size/size-cached.ts";
import { sizeDelete, sizeIdle, sizeRandom, sizeWrites } from "../size/size-loads.ts";
import { sizeStart } from "../size/size-start.ts";
import { backupHour, backupRates, backupRestore } from "./backup.ts";
import { callers, etcdClient, etcdClientAlone, events } from "./callers.ts";
import { client, cluster, reads } from "./cluster.ts";
import { failover } from "./failover.ts";
import { growth } from "./growth.ts";
import { idle } from "./idle.ts";
import { oneMachine } from "./one-machine.ts";
import type { Scenario } from "./scenario.ts";
import { shared } from "./shared.ts";
import { singleNode } from "./single-node.ts";
import { snapshot } from "./snapshot.ts";
import { watch } from "./watch.ts";

/** All scenarios, in the order they run. */
export const SCENARIOS = {
  "one-machine": oneMachine,
  shared,
  "single-node": singleNode,
  callers,
  cluster,
  client,
  reads,
  "etcd-client-alone": etcdClientAlone,
  "etcd-client": etcdClient,
  events,
  watch,
  growth,
  snapshot,
  failover,
  idle,
  "backup-rates": backupRates,
  "backup-hour": backupHour,
  "backup-restore": backupRestore,
  "size-idle": sizeIdle,
  "size-cached": sizeCached,
  "size-random": sizeRandom,
  "size-writes": sizeWrites,
  "size-delete": sizeDelete,
  "size-start": sizeStart,
} as const satisfies Readonly<Record<string, Scenario>>;

export type ScenarioName = keyof typeof SCENARIOS;

/** The scenarios that `size` stands for on the command line. */
export const SIZE_SCENARIOS = (Object.keys(SCENARIOS) as ScenarioName[]).filter((name) =>
  name.startsWith("size-"),
);

/** Scenarios that run only when named on the command line. */
export const ON_REQUEST: readonly ScenarioName[] = [
  "backup-rates",
  "backup-hour",
  "backup-restore",
  ...SIZE_SCENARIOS,
];
