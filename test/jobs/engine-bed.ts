import { onTestFinished, vi } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import { txnParts } from "../../src/client/api/kv/txn-steps.ts";
import type { EngineClient } from "../../src/client/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { usingReserveUpTo } from "../../src/jobs/core/reserve.ts";
import { type JobInfo, type JobState, queue } from "../../src/jobs/index.ts";

/** Starts an in-memory engine for one test, and collects the process warnings meanwhile. */
export async function testEngine(settings?: Parameters<typeof EmbeddedEngine.startInMemory>[0]) {
  const engine = await EmbeddedEngine.startInMemory(settings);
  const warnings: string[] = [];
  const spy = vi.spyOn(process, "emitWarning").mockImplementation((warning) => {
    warnings.push(String(warning));
  });
  onTestFinished(async () => {
    await engine.close();
    spy.mockRestore();
  });
  return { engine, client: engine.client(), warnings };
}

/** Calls `write` until the store refuses it as full. Returns how many calls succeeded. */
export async function untilFull(write: (at: number) => Promise<unknown>): Promise<number> {
  for (let at = 0; ; at++) {
    try {
      await write(at);
    } catch (error) {
      if (isEngineError(error, "DISK_FULL")) return at;
      throw error;
    }
  }
}

/** Fills the store with other data, and then the half of the reserve that jobs share with it. */
export async function fillStore(client: EngineClient): Promise<void> {
  await untilFull((at) => client.put(`filler/${at}`, "f".repeat(100_000)));
  const lease = await client.grantLease(3_600_000);
  await untilFull((at) => client.put(`filler/leased/${at}`, "f".repeat(4_000), { lease }));
}

/** Fills the store and this much of the job reserve, as the steps of another queue would. */
export async function fillReserve(client: EngineClient, percent: number): Promise<void> {
  await fillStore(client);
  const reserve = usingReserveUpTo("_coordination/jobs/other/", percent);
  const value = new Uint8Array(500_000);
  await untilFull((at) =>
    client
      .txn()
      .of(txnParts([reserve], [{ kind: "put", key: `filler/steps/${at}`, value }]))
      .commit(),
  );
}

/** Blocks the event loop, as a computation does. */
export function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** A queue on an in-memory engine, whose workers collect their failures. */
export async function testQueue(settings?: Parameters<typeof testEngine>[0]) {
  const bed = await testEngine(settings);
  const { client } = bed;
  // biome-ignore lint/suspicious/noExplicitAny: the tests use all kinds of data
  const jobs = queue<any, any>(client, "q");
  const failures: { error: unknown; id: string; isFinal: boolean }[] = [];
  const onError = (error: unknown, { id }: { id: string }, { isFinal }: { isFinal: boolean }) =>
    failures.push({ error, id, isFinal });
  return {
    ...bed,
    jobs,
    failures,
    onError,
    /** Resolves to the job once it is in `state`. */
    async until(id: string, state: JobState, of = jobs): Promise<JobInfo> {
      for await (const job of of.follow(id)) if (job.state === state) return job;
      throw new Error(`job ${id} has finished without being ${state}`);
    },
    /** The keys of all queues, apart from their histories and those that workers watch. */
    async keys(): Promise<string[]> {
      const prefix = "_coordination/jobs/";
      const { entries } = await client.range({ prefix }, { keysOnly: true });
      const keys = entries.map(({ key }) => Buffer.from(key).toString().slice(prefix.length));
      return keys.filter((key) => !key.includes("/live/") && !key.includes("/history/"));
    },
  };
}

/** A promise that the test resolves. */
export function gate<Value = void>() {
  let open!: (value: Value) => void;
  const opened = new Promise<Value>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}
