import { authMutations } from "./auth-mutations.js";
import { backupMutations } from "./backup-mutations.js";
import { callMutations } from "./call-mutations.js";
import { checkpointMutations } from "./checkpoint-mutations.js";
import { configMutations } from "./config-mutations.js";
import { coordinationMutations } from "./coordination-mutations.js";
import { coreMutations } from "./core-mutations.js";
import { damageMutations } from "./damage-mutations.js";
import { divergenceMutations } from "./divergence-mutations.js";
import { etcdLimitMutations } from "./etcd-limit-mutations.js";
import { exchangeMutations } from "./exchange-mutations.js";
import { growthMutations } from "./growth-mutations.js";
import { handoverMutations } from "./handover-mutations.js";
import { identityMutations } from "./identity-mutations.js";
import { jobLimitMutations } from "./job-limit-mutations.js";
import { jobMutations } from "./job-mutations.js";
import { limitMutations } from "./limit-mutations.js";
import { memberMutations } from "./member-mutations.js";
import type { Mutation } from "./mutation.js";
import { nodeMutations } from "./node-mutations.js";
import { ownershipMutations } from "./ownership-mutations.js";
import { pageMutations } from "./page-mutations.js";
import { pageRepairMutations } from "./page-repair-mutations.js";
import { pageStoreMutations } from "./page-store-mutations.js";
import { portMutations } from "./port-mutations.js";
import { processMutations } from "./process-mutations.js";
import { readMutations } from "./read-mutations.js";
import { rescueMutations } from "./rescue-mutations.js";
import { restoreMutations } from "./restore-mutations.js";
import { stepMutations } from "./step-mutations.js";
import { storageMutations } from "./storage-mutations.js";
import { transferMutations } from "./transfer-mutations.js";

/** Every deliberate bug, in report order. */
export const MUTATIONS: readonly Mutation[] = [
  ...coreMutations,
  ...readMutations,
  ...storageMutations,
  ...checkpointMutations,
  ...restoreMutations,
  ...transferMutations,
  ...nodeMutations,
  ...growthMutations,
  ...configMutations,
  ...coordinationMutations,
  ...jobMutations,
  ...exchangeMutations,
  ...stepMutations,
  ...jobLimitMutations,
  ...etcdLimitMutations,
  ...authMutations,
  ...limitMutations,
  ...memberMutations,
  ...divergenceMutations,
  ...callMutations,
  ...identityMutations,
  ...handoverMutations,
  ...ownershipMutations,
  ...portMutations,
  ...processMutations,
  ...rescueMutations,
  ...pageMutations,
  ...damageMutations,
  ...pageRepairMutations,
  ...pageStoreMutations,
  ...backupMutations,
];
