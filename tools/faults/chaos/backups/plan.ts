import type { SharedConfig } from "d-engine";
import { Prng } from "../../../harness/index.ts";
import { OUTAGES, type Outage } from "./outage-proxy.ts";

/** Processes that share one directory, or three nodes. */
export const LAYOUTS = ["machine", "cluster"] as const;
export type Layout = (typeof LAYOUTS)[number];

export interface PlanOptions {
  readonly seed: number;
  readonly layout: Layout;
  /** Draws two steps instead of three to six, and no flood. */
  readonly isQuick: boolean;
}

/** A fault and what follows it. The load never pauses. */
export interface Step {
  /** Lasts from before the fault until a restore after it. */
  readonly outage: Outage | undefined;
  /** Strikes the host or leader, unless its name says otherwise. */
  readonly fault: "kill" | "stop" | "transfer" | "killFollower";
  /** How many acknowledged writes to wait for, before the fault and after it. */
  readonly writes: number;
  /** `manyPieces` uploads enough of them for a merge. `catchUp` waits for a scheduled upload. */
  readonly chore: "none" | "compact" | "fullBackup" | "manyPieces" | "catchUp";
}

export interface Plan extends PlanOptions {
  readonly processes: number;
  readonly settings: Omit<SharedConfig, "dataDir">;
  readonly valueBytesMax: number;
  /** How many mebibytes to write in the first outage, so that the log reaches its limit. */
  readonly floodMiB: number;
  readonly steps: readonly Step[];
  /** How the processes end before the directories are deleted. */
  readonly end: "kill" | "killInOutage" | "stop";
  /** Whether nothing in the round excuses a gap in the backups. */
  readonly isUnbroken: boolean;
}

const MiB = 2 ** 20;
const smallLog = { segmentBytes: 3 * MiB, snapshotLogBytes: MiB, snapshotEntries: 300 };
const LOGS = {
  default: {},
  purged: { ...smallLog, logTailBytes: 0 },
  /** At its limit, the log drops even what the backups still need. */
  limited: { ...smallLog, logTailBytes: 0, logBytesMax: 13 * MiB },
};

export function drawPlan(options: PlanOptions): Plan {
  const { seed, layout, isQuick } = options;
  const random = new Prng(seed).split(layout);
  const log = random.weighted({ default: 2, purged: 2, limited: 1 });
  const hasOutages = log === "limited" || random.chance(0.5);
  const steps = Array.from({ length: isQuick ? 2 : random.between(3, 6) }, () =>
    drawStep(random, options, hasOutages),
  );
  // Only the leader holds its log back for the backups, so the next one may lack entries.
  const forcesPurge = log === "limited" || (log === "purged" && layout === "cluster");
  return {
    ...options,
    processes: layout === "cluster" ? 3 : random.between(1, 2),
    settings: { ...drawSettings(random, isQuick), ...LOGS[log] },
    valueBytesMax: log === "default" ? random.pick([100, 20_000, MiB]) : MiB,
    floodMiB: log === "limited" && !isQuick ? 16 : 0,
    steps,
    end: random.weighted({ kill: 2, killInOutage: hasOutages ? 2 : 0, stop: 3 }),
    isUnbroken: !forcesPurge && steps.every(({ outage }) => outage === undefined),
  };
}

function drawSettings(random: Prng, isQuick: boolean): Plan["settings"] {
  return {
    inThread: random.chance(0.4),
    ...(random.chance(0.5) && { backupKey: "a secret of enough length" }),
    ...((isQuick || random.chance(0.8)) && { backupLagMs: random.pick([1_000, 1_000, 2_500]) }),
    ...(random.chance(0.6) && { backupIntervalMs: random.between(1, 5) * 1_000 }),
    backupsKept: random.pick([0, 1, 1, 2, 24]),
    backupDaysKept: random.pick([0, 7]),
  };
}

function drawStep(random: Prng, { layout, isQuick }: PlanOptions, hasOutages: boolean): Step {
  const inCluster = layout === "cluster" ? 1 : 0;
  return {
    outage: hasOutages && random.chance(0.6) ? random.pick(OUTAGES) : undefined,
    fault: random.weighted({ kill: 4, stop: 2, transfer: 3 * inCluster, killFollower: inCluster }),
    writes: random.between(5, isQuick ? 25 : 120),
    chore: random.pick(["none", "compact", "fullBackup", "manyPieces", "catchUp"] as const),
  };
}

export function replayCommand({ seed, layout, isQuick }: PlanOptions): string {
  return `npm run faults -- backup-faults --seed ${seed} --layout ${layout}${isQuick ? " --quick" : ""}`;
}
