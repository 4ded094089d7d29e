import { sizeCached } from "../size/size-cached.js";
import { sizeDelete, sizeIdle, sizeRandom, sizeWrites } from "../size/size-loads.js";
import { sizeStart } from "../size/size-start.js";
import { backupHour, backupRates, backupRestore } from "./backup.js";
import { callers, etcdClient, etcdClientAlone, events } from "./callers.js";
import { client, cluster, reads } from "./cluster.js";
import { failover } from "./failover.js";
import { growth } from "./growth.js";
import { idle } from "./idle.js";
import { oneMachine } from "./one-machine.js";
import type { Scenario } from "./scenario.js";
import { shared } from "./shared.js";
import { singleNode } from "./single-node.js";
import { snapshot } from "./snapshot.js";
import { watch } from "./watch.js";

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
