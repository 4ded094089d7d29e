import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { vi } from "vitest";
import { runAsLeader, schedule, semaphore, tryLock } from "../../src/coordination/index.ts";
import { type EngineClient, SharedEngine } from "../../src/index.ts";
import { small } from "./engine-processes.ts";
import { SharedProcesses } from "./shared-processes.ts";

/** An application for the console and the listings to look at. */
export interface WatchedApp extends AsyncDisposable {
  readonly dataDir: string;
  /** `shared-worker.mjs`, which hosts the directory and leads the election `work`. */
  readonly host: ChildProcess;
  /** This process. It waits for `work`, holds a lock and a semaphore, and has two schedules. */
  readonly guest: SharedEngine;
}

export async function startWatchedApp(): Promise<WatchedApp> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "watched-")));
  const dataDir = join(folder, "data");
  const processes = new SharedProcesses(dataDir, small);
  const host = processes.start("lead");
  let guest: SharedEngine | undefined;
  let leading: Promise<unknown> | undefined;
  const stop = async (): Promise<void> => {
    await guest?.close();
    await processes[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    await leading;
  };
  try {
    await vi.waitUntil(() => processes.having("leads").length > 0, 15_000);
    guest = await SharedEngine.start(dataDir, small);
    leading = runAsLeader(guest.client(), "work", untilStopped, { value: "10.0.0.7:80" });
    await holdAndSchedule(guest.client());
    return { dataDir, host, guest, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function holdAndSchedule(client: EngineClient): Promise<void> {
  await tryLock(client, "pay\u202eroll\u200b", { ttlMs: 60_000 });
  await semaphore(client, "uploads", 3).tryAcquire();
  const fail = (): never => {
    throw new Error("no such table:\n\u001b[2Jusers");
  };
  schedule(client, "clean up", "* * * * * *", fail, { onError: () => undefined });
  schedule(client, "report", "* * * * * *", untilStopped);
}

async function untilStopped({ signal }: { readonly signal: AbortSignal }): Promise<void> {
  await once(signal, "abort");
}
