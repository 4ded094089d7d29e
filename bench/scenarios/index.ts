import { importTime } from "../size/import-time.ts";
import { sizeCached } from "../size/size-cached.ts";
import { sizeStart } from "../size/size-start.ts";
import { callers, etcdClient } from "./callers.ts";
import { growth } from "./growth.ts";
import { oneMachine } from "./one-machine.ts";
import type { Scenario } from "./scenario.ts";

/** All scenarios, in the order they run. */
export const SCENARIOS = {
  "one-machine": oneMachine,
  callers,
  "etcd-client": etcdClient,
  growth,
  "size-start": sizeStart,
  "size-cached": sizeCached,
  "import-time": importTime,
} as const satisfies Readonly<Record<string, Scenario>>;

export type ScenarioName = keyof typeof SCENARIOS;

/** The scenarios that compare two builds. They run only when named on the command line. */
export const ON_REQUEST: readonly ScenarioName[] = ["size-cached", "import-time"];
