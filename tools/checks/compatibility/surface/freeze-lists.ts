import { versionsBefore } from "../releases.mjs";
import {
  changesBetween,
  complaints,
  findLosses,
  findReleasedLosses,
  type ListName,
  readReleased,
  type SurfaceList,
} from "./frozen-list.ts";
import type { Product } from "./product.ts";
import { buildProtoImage, findProtoBreaks } from "./proto.ts";
import {
  askedBefore,
  collectAsked,
  readNodes,
  readSingleNode,
  readTables,
  type SurfaceLists,
} from "./read-lists.ts";
import { REMOVED_ON_PURPOSE } from "./removed-on-purpose.ts";

/**
 * Reads all lists of a release, and returns the files for its folder in `released`: its changes
 * since the previous release, and its .proto image.
 *
 * @throws Error if a feature of an earlier release is missing and was not removed on purpose
 */
export async function freezeLists(
  product: Product,
  version: string,
  released: string,
): Promise<Map<string, string | Uint8Array>> {
  const earlier = versionsBefore(version);
  const [before, now] = [askedBefore(released, earlier), await collectAsked(product)];
  const asked = {
    settings: [...new Set([...before.settings, ...now.settings])],
    documented: [...new Set([...before.documented, ...now.documented])],
  };
  const lists = {
    ...(await readTables(product, asked)),
    ...(await readNodes(product)),
    ...(await readSingleNode(product)),
  };
  const missing = [
    ...namesOf(lists).flatMap((name) => {
      const losses = findReleasedLosses(released, name, lists[name] ?? {}, earlier);
      return complaints(name, losses, REMOVED_ON_PURPOSE);
    }),
    ...complaints("proto", findProtoBreaks(product.root, released, earlier), REMOVED_ON_PURPOSE),
  ];
  if (missing.length > 0) {
    throw new Error(`${version} lacks what an earlier release had:\n  ${missing.join("\n  ")}`);
  }
  const previous = (name: ListName) => readReleased(released, earlier.at(-1) ?? version, name);
  for (const name of ["settings", "documented"] as const) {
    lists[name] = withoutRemoved(previous(name), lists[name] ?? {}, now[name]);
  }
  const files = new Map<string, string | Uint8Array>();
  for (const name of namesOf(lists)) {
    const changes = changesBetween(previous(name), lists[name] ?? {});
    if (Object.keys(changes).length > 0)
      files.set(`${name}.json`, `${JSON.stringify(changes, null, 2)}\n`);
  }
  return files.set("proto.binpb", buildProtoImage(product.root));
}

/** Drops the entries that an earlier release accepted and this one deliberately rejects. */
function withoutRemoved(
  before: SurfaceList,
  list: SurfaceList,
  now: readonly string[],
): SurfaceList {
  const removed = Object.entries(before)
    .filter(([entry, was]) => !now.includes(entry) && findLosses({ [entry]: was }, list).length > 0)
    .map(([entry]) => entry);
  return Object.fromEntries(Object.entries(list).filter(([entry]) => !removed.includes(entry)));
}

function namesOf(lists: SurfaceLists): ListName[] {
  return Object.keys(lists) as ListName[];
}
