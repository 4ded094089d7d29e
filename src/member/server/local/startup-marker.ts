import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import { bestEffort } from "../../../store/storage/node/at-exit.ts";
import type { LocalSystem } from "../../../store/storage/node/local-system.ts";

/*
 * While a new host loads the store, cluster time stands still and no lease can expire. The host
 * proves that to the other processes by rewriting `lock/starting`, as `ID COUNT`, at each progress
 * report. Every write completes before the host's cluster time starts (rule: takeover-pause).
 */
const markerName = "starting";
const pollMs = 100;

/** The host's side. If the marker cannot be written, guests just get no extra time. */
export class StartupMarker {
  readonly #path: string;
  readonly #id = randomUUID();
  #count = 0;

  constructor(lockDirectory: string) {
    this.#path = `${lockDirectory}/${markerName}`;
  }

  /** Call only while holding the directory lock, and before the node has started. */
  advance(): void {
    this.#count += 1;
    bestEffort(() => writeFileSync(this.#path, `${this.#id} ${this.#count}\n`));
  }

  remove(): void {
    if (this.#count > 0) bestEffort(() => filesSync.rm(this.#path, { force: true }));
  }
}

/**
 * Reports the periods, on `clock`, in which a starting host has proven that cluster time stood
 * still, until `signal` aborts. A marker that a dead host left behind never changes, and so proves
 * nothing.
 */
export async function followStartup(
  lockDirectory: string,
  { files, clock }: Pick<LocalSystem, "files"> & { readonly clock: Clock },
  signal: AbortSignal,
  onPause: (fromMs: number, toMs: number) => void,
): Promise<void> {
  let seen: { id: string; count: number; provenUntilMs: number; askedMs: number } | undefined;
  for (;;) {
    await sleep(clock, pollMs, { signal, ref: false }).catch(() => undefined);
    if (signal.aborted) return;
    const askedMs = clock.nowMs();
    // The marker is absent most of the time, and empty for a moment during each write.
    const text = await files.readFile(`${lockDirectory}/${markerName}`, "utf8").catch(() => "");
    const [, id, digits] = /^(\S+) (\d+)\n$/.exec(text) ?? [];
    if (id === undefined) continue;
    const count = Number(digits);
    if (seen?.id !== id) {
      seen = { id, count, provenUntilMs: clock.nowMs(), askedMs };
      continue;
    }
    // The newer count was written after our previous read began, and before the host's time began.
    if (count > seen.count && seen.askedMs > seen.provenUntilMs) {
      onPause(seen.provenUntilMs, seen.askedMs);
      seen.provenUntilMs = seen.askedMs;
    }
    seen.count = count;
    seen.askedMs = askedMs;
  }
}
