import type { EngineClient } from "@d-engine/client";
import { isEngineError } from "@d-engine/core";
import { onTestFinished, vi } from "vitest";
import { EmbeddedEngine } from "../../d-engine/src/index.js";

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

/** Blocks the event loop, as a computation does. */
export function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
