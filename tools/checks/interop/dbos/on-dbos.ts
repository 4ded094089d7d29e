import { createRequire } from "node:module";
import { join } from "node:path";
import { ROOT } from "../../../harness/index.ts";
import type { Flow, Run } from "./workflows.ts";

interface Handle {
  readonly workflowID: string;
  getResult(options: typeof polling): Promise<unknown>;
}
type Registered = (data: string) => Promise<unknown>;

/** The part of DBOS that the comparison uses. Its own types may not be installed. */
export interface Dbos {
  readonly stepStatus: {
    currentAttempt?: number;
    timeoutSignal?: AbortSignal;
    cancelSignal: AbortSignal;
  };
  setConfig(config: object): void;
  launch(): Promise<void>;
  shutdown(): Promise<void>;
  registerWorkflow(work: Registered, options: { name: string }): Registered;
  startWorkflow(work: Registered): (data: string) => Promise<Handle>;
  runStep(work: () => Promise<unknown>, options: object): Promise<unknown>;
  now(): Promise<number>;
  sleep(ms: number): Promise<void>;
  recv(topic: string, timeoutSeconds: number): Promise<unknown>;
  send(id: string, value: string, topic: string, messageId?: string): Promise<void>;
  cancelWorkflow(id: string): Promise<void>;
  listWorkflowSteps(id: string): Promise<{ name: string; functionID: number }[]>;
  forkWorkflow(id: string, step: number): Promise<Handle>;
}

const polling = { pollingIntervalMs: 50 };

/** Loads the benchmarks' copy of DBOS, if it is installed. */
export function findDbos(): Dbos | undefined {
  const require = createRequire(join(ROOT, "bench", "peers", "package.json"));
  try {
    require.resolve("@dbos-inc/dbos-sdk");
  } catch {
    return undefined;
  }
  return require("@dbos-inc/dbos-sdk").DBOS;
}

/** Registers a workflow, which must happen before `launch`. Returns a function that starts it. */
export function onDbos(dbos: Dbos, name: string, handle: (flow: Flow) => Promise<unknown>) {
  const start = (data: string): Promise<Handle> => dbos.startWorkflow(registered)(data);
  const registered = dbos.registerWorkflow((data) => handle(flowOf(dbos, data, start)), { name });
  return async (): Promise<Run> => {
    let run = await start("");
    return {
      send: (topic, value) => dbos.send(run.workflowID, value, topic),
      post: (value, messageId) => dbos.send(run.workflowID, value, "mailbox", messageId),
      cancel: () => dbos.cancelWorkflow(run.workflowID),
      // A fork has a new id, and takes the step's position instead of its name.
      async retryFrom(step) {
        const steps = await dbos.listWorkflowSteps(run.workflowID);
        const { functionID } = steps.find((one) => one.name === step)!;
        run = await dbos.forkWorkflow(run.workflowID, functionID);
      },
      result: () => run.getResult(polling),
    };
  };
}

function flowOf(dbos: Dbos, data: string, start: (data: string) => Promise<Handle>): Flow {
  // DBOS reports a timeout as `null`.
  const recv = async (topic: string, ms: number) =>
    (await dbos.recv(topic, ms / 1000)) ?? undefined;
  return {
    data,
    step(name, work, { attempts = 1, timeoutMs } = {}) {
      const attempt = async () => {
        const { currentAttempt = 1, timeoutSignal, cancelSignal } = dbos.stepStatus;
        return await work({ attempt: currentAttempt, signal: timeoutSignal ?? cancelSignal });
      };
      const retries = {
        retriesAllowed: attempts > 1,
        maxAttempts: attempts,
        intervalSeconds: 0.05,
      };
      return dbos.runStep(attempt, { name, timeoutMS: timeoutMs, ...retries });
    },
    sleepUntil: async (_name, dateMs) => await dbos.sleep(dateMs - (await dbos.now())),
    waitFor: (name, { timeoutMs }) => recv(name, timeoutMs),
    receive: (_name, { timeoutMs }) => recv("mailbox", timeoutMs),
    async children(_name, items) {
      const children: Handle[] = [];
      for (const item of items) children.push(await start(item));
      return await Promise.allSettled(children.map((child) => child.getResult(polling)));
    },
  };
}
