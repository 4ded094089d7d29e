import type { PageSizes } from "../../store/kv/pages/pager.ts";
import { Prng } from "../prng.ts";
import type { Fault, PagesProfile, PageTask, Plan } from "./plan.ts";

/** How one start of a node keeps its pages. */
export interface PagedStart {
  /** If false, the node runs as a release that knows only format 1, unless it has converted. */
  readonly usesPages: boolean;
  readonly sizes: Partial<PageSizes>;
}

/** Picks the release and the sizes for one start of a node. */
export function pagedStartOf(
  { pageBytes, inlineBytesMax, cachePages, cacheBytesMin = 0, upgrade }: PagesProfile,
  random: Prng,
  incarnation: number,
): PagedStart {
  const page = random.pick(pageBytes ?? [4096]);
  const sizes = {
    pageBytes: page,
    ...(inlineBytesMax && { inlineBytesMax: random.pick(inlineBytesMax) }),
    ...(cachePages && { cacheBytes: Math.max(cacheBytesMin, page * random.pick(cachePages)) }),
  };
  const oldChance = incarnation <= 1 ? upgrade?.firstOldChance : upgrade?.laterOldChance;
  return { usesPages: !random.chance(oldChance ?? 0), sizes };
}

/**
 * Adds page sizes, page faults and sometimes an upgrade from format 1. A generator of its own leaves
 * the rest of the plan unchanged for pinned seeds.
 */
export function withPages(plan: Plan): Plan {
  const random = new Prng(plan.seed).split("pages");
  const some = (all: readonly number[]) => [random.pick(all), random.pick(all)];
  const sizes = {
    pageBytes: some([128, 256, 512, 1024, 4096]),
    inlineBytesMax: some([0, 16, 100, 1024]),
    cachePages: some([8, 32, 64, 128, 256, 1024]),
    cacheBytesMin: sustainingCacheBytes(plan),
  };
  const faults = [...plan.faults, ...drawPageFaults(random.split("faults"), plan)];
  const upgrade = random.chance(0.3) ? drawUpgrade(random.split("upgrade"), plan) : undefined;
  return {
    ...plan,
    pages: { ...sizes, ...(upgrade && { upgrade: upgrade.profile }) },
    faults: [...faults, ...(upgrade?.faults ?? [])].sort((a, b) => a.atMs - b.atMs),
  };
}

/**
 * A node applies only about one cache of changes per checkpoint. Returns the cache that lets it apply
 * twice the plan's load, so that the backlog from faults drains afterwards.
 */
function sustainingCacheBytes({ workload, disk }: Plan): number {
  const entriesPerMs = workload.clients / workload.thinkMs;
  const checkpointMs = SYNCS_PER_CHECKPOINT * disk.syncMs;
  return Math.ceil(
    2 * entriesPerMs * checkpointMs * (workload.paddingBytes + changedBytesPerEntry),
  );
}

/** The writes and syncs of a page file, a root and their directory, with jitter. */
export const SYNCS_PER_CHECKPOINT = 10;
const changedBytesPerEntry = 500;

function drawPageFaults(random: Prng, plan: Plan): Fault[] {
  const some = (chance: number, countMax: number, draw: () => Fault): Fault[] =>
    Array.from({ length: random.chance(chance) ? random.between(1, countMax) : 0 }, draw);
  const when = () => drawOccasion(random, plan);
  return [
    ...some(0.4, 4, () => ({ kind: "diskFailure", ...when(), operation: "pageRead" })),
    ...some(0.3, 2, () => {
      return { kind: "bitFlip", ...when(), file: random.pick(["pages", "pages", "root"] as const) };
    }),
    ...some(0.4, 4, () => drawPowerCut(random, plan, "checkpoint")),
    ...some(0.4, 3, () => drawPowerCut(random, plan, "cleaning")),
  ];
}

/** Restarts every initial member once, as a rolling upgrade does, and interrupts some conversions. */
function drawUpgrade(random: Prng, plan: Plan) {
  const profile = {
    firstOldChance: random.pick([0.7, 1]),
    laterOldChance: random.pick([0, 0.3]),
  };
  const faults: Fault[] = [];
  for (let target = 1; target <= plan.voters + plan.learners; target++) {
    faults.push({ kind: "restart", atMs: random.between(0, plan.faultyMs / 2), target, downMs: 0 });
    if (!random.chance(0.5)) continue;
    faults.push({ ...drawPowerCut(random, plan, "conversion"), atMs: 0, target });
  }
  return { profile, faults };
}

/** A checkpoint takes about a dozen operations, and a conversion half as many again. */
function drawPowerCut(random: Prng, plan: Plan, task: PageTask): Fault & { kind: "crash" } {
  const during = { task, operation: random.between(1, task === "conversion" ? 20 : 14) };
  const how = random.pick(["power", "power", "process"] as const);
  return { kind: "crash", ...drawOccasion(random, plan), how, during };
}

function drawOccasion(random: Prng, { voters, learners, raft, faultyMs }: Plan) {
  return {
    atMs: random.between(0, faultyMs),
    target: random.chance(0.4) ? 0 : random.between(1, voters + learners),
    downMs: random.chance(0.5) ? 0 : Math.round(raft.electionTimeoutMs * random.logUniform(0.1, 6)),
  };
}
