import { isEngineError } from "../../base/errors.ts";
import type { Watch } from "../../client/api/watch-types.ts";
import type { SeenWatch } from "./observations.ts";
import { PROGRAM_PREFIX, type Program } from "./program.ts";

/** Watches one random range after another. The last watch stays open until the run ends. */
export async function runWatcher(program: Program, name: string): Promise<void> {
  const { ended } = program;
  let watches = 0;
  while (!ended.aborted) {
    watches += 1;
    await watchFor(program, `${name}.${watches}`);
  }
}

async function watchFor(program: Program, name: string): Promise<void> {
  const { random, seen, stopped, ended, cluster } = program;
  const log = drawn(program, name);
  seen.watches.push(log);
  const over = new AbortController();
  // The run's last watch stays open, so that the checker can verify it receives everything.
  const restMs = random.chance(0.5) ? random.exponential(2_000) : Number.POSITIVE_INFINITY;
  if (restMs < Number.POSITIVE_INFINITY) {
    cluster.world.schedule(restMs, () => {
      if (!stopped.aborted) over.abort(new Error("the watch's duration elapsed"));
    });
  }
  const signal = AbortSignal.any([ended, over.signal]);
  log.isOpen = true;
  while (!signal.aborted) {
    if (!(await follow(program, log, signal))) break;
    await program.think();
  }
  log.isOpen = false;
}

function drawn(program: Program, name: string): SeenWatch {
  const { random, seen } = program;
  const [from, to] = random.pick([
    [PROGRAM_PREFIX, "p0"],
    [`${PROGRAM_PREFIX}1`, `${PROGRAM_PREFIX}1\0`],
    [`${PROGRAM_PREFIX}2`, `${PROGRAM_PREFIX}5`],
    // All keys of all clients.
    ["a", "z"],
  ] as const);
  const back = random.chance(0.4) ? random.between(-10, 60) : undefined;
  const start = back === undefined ? undefined : Math.max(1, seen.acknowledged - back);
  return {
    name,
    place: program.place,
    from,
    to,
    only: random.pick([undefined, undefined, "put", "delete"] as const),
    previous: random.chance(0.5),
    startRevision: start,
    batches: [],
    revision: start === undefined ? 0 : start - 1,
    compactedAt: undefined,
    isOpen: false,
  };
}

/** Consumes a watch until it ends. Returns whether it should be resumed. */
async function follow(program: Program, log: SeenWatch, signal: AbortSignal): Promise<boolean> {
  const { client, seen } = program;
  const { from, to, only, previous } = log;
  const start = log.startRevision === undefined ? {} : { fromRevision: log.revision + 1 };
  const filter = only === undefined ? {} : { only };
  const selection = { start: from, end: to };
  let watch: Watch | undefined;
  try {
    watch = client.watch(selection, { ...start, ...filter, previous, signal });
    const behind = await watch.ready();
    if (log.startRevision === undefined) {
      log.startRevision = behind + 1;
      log.revision = behind;
    }
    for await (const batch of watch) {
      log.batches.push(batch);
      log.revision = Math.max(log.revision, watch.revision);
      seen.acknowledge(batch.revision);
    }
    return false;
  } catch (error) {
    if (signal.aborted) return false;
    if (!isEngineError(error)) throw error;
    if (error.code === "COMPACTED") {
      log.compactedAt = log.revision;
      return false;
    }
    return true;
  } finally {
    // Count progress notifications too.
    if (watch !== undefined && log.startRevision !== undefined) {
      log.revision = Math.max(log.revision, watch.revision);
    }
  }
}
