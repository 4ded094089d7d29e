import { lstatSync, mkdirSync } from "node:fs";
import { hostname, uptime } from "node:os";
import { errnoOf, isResourceShortage } from "../storage-errors.js";
import { bestEffort } from "./at-exit.js";
import { type LocalSystem, localSystem } from "./local-system.js";

/** Identifies a running machine. */
export interface Machine {
  /** Stays the same when the host name or the clock changes. */
  readonly id: string;
  readonly name: string;
  /** The ID by which version 0.2.0 recognizes this machine, if it differs from `id`. */
  readonly legacyId?: string;
}

export async function thisMachine({ files, clock }: LocalSystem = localSystem): Promise<Machine> {
  const name = hostname();
  try {
    const bootId = await files.readFile("/proc/sys/kernel/random/boot_id", "utf8");
    return { id: bootId.trim(), name };
  } catch (error) {
    if (errnoOf(error) === undefined || isResourceShortage(error)) throw error;
    const bootedMinute = Math.round((clock.wallMs() / 1_000 - uptime()) / 60);
    return { id: markerId() ?? name, name, legacyId: `${name} ${bootedMinute}` };
  }
}

/**
 * An empty marker directory, shared by all users. If it is removed, a takeover may be delayed by
 * one heartbeat timeout.
 */
const markerPath = "/tmp/d-engine-machine";

/** A substitute for a missing boot ID: the inode and creation time of a marker directory. */
function markerId(): string | undefined {
  let id: string | undefined;
  bestEffort(() => mkdirSync(markerPath));
  bestEffort(() => {
    const { ino, mtimeNs } = lstatSync(markerPath, { bigint: true });
    id = `${ino}-${mtimeNs}`;
  });
  return id;
}
