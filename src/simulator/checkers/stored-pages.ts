import type { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import { PageCheck } from "../../store/kv/pages/page-check.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { pageFileNumber } from "../disk/page-files.ts";

/**
 * Exact liveness: the stored trees are intact, and the bytes that they reach in each file are those
 * that the store counts as alive. Call it within `World.aside`.
 */
export function findMiscountedFile({ paged }: KvStateMachine): string | undefined {
  const { source } = paged.pager;
  if (source === undefined) return undefined;
  const { storedRoots, space } = paged.forest;
  const reached = new Map<number, number>();
  let damage: string | undefined;
  const check = new PageCheck(source, {
    intact: ({ file, length }) => reached.set(file, (reached.get(file) ?? 0) + length),
    damaged: ({ error }) => {
      damage ??= error.message;
    },
  });
  for (const root of storedRoots) check.step(root, "", Number.POSITIVE_INFINITY);
  if (damage !== undefined) return damage;
  for (const file of new Set([...reached.keys(), ...space.files.keys()])) {
    const [found, counted] = [reached.get(file), space.files.get(file)?.liveBytes];
    if (found === counted) continue;
    return `the trees reach ${found ?? "no"} bytes of page file ${file}, but ${counted ?? "none"} count as alive`;
  }
  return undefined;
}

/** A view keeps its files for ten of the store's ticks, which may be 750 ms apart. */
const deletedWithinMs = 15_000;
/** A snapshot for a broken member keeps its files for 1,200 ticks (seed 55197109866086). */
const stalledTransferMs = 1_200 * 750;
const pollMs = 500;

/**
 * Notes the files in `pages` that neither the state nor the root of a node needs. Returns a function
 * that waits until they are deleted, and reports those that remain.
 */
export function expectUnusedFilesDeleted(
  { world, witness }: Pick<Cluster, "world" | "witness">,
  nodes: readonly SimulatedNode[],
): () => Promise<void> {
  const startedMs = world.nowMs;
  const noted = nodes.map((node) => {
    const isSending = (node.driver?.metrics().snapshotsSending ?? 0) > 0;
    const withinMs = deletedWithinMs + (isSending ? stalledTransferMs : 0);
    return { node, withinMs, paths: new Set(unusedFiles(node)) };
  });
  return async () => {
    for (const { node, withinMs, paths } of noted) {
      while (witness.violation === undefined) {
        const path = unusedFiles(node).find((unused) => paths.has(unused));
        if (path === undefined) break;
        if (world.nowMs - startedMs >= withinMs) {
          const what = `${path}, which has been unused for ${withinMs} ms`;
          return witness.report("P2", `node ${node.id} has not deleted ${what}`);
        }
        await world.run(world.nowMs + pollMs);
      }
    }
  };
}

function unusedFiles({ kv, pages, disk }: SimulatedNode): readonly string[] {
  if (kv === undefined || pages === undefined) return [];
  const { files } = kv.store.paged.forest.space;
  const root = pages.newest && disk.pages.newestRoot;
  return disk.pages.paths.filter((path) => {
    const file = pageFileNumber(path);
    return file === undefined ? path !== root : !files.has(file) && !pages.rooted.includes(file);
  });
}
