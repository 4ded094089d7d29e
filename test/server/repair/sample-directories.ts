import { type OfflineNode, withNode } from "./offline-node.ts";
import { type Image, imageOf, withDirectory } from "./stored-files.ts";

/** Single-node data directories. Each put is its own batch, and `kN` has the value `value-N.`. */
export interface Samples {
  /** Keys 1 to 24 in three segments. Keys 1 to 8 are from term 1 and the rest from term 2. */
  readonly plain: Image;
  /** Like `plain`, with snapshots after keys 6 and 16. */
  readonly withSnapshots: Image;
  /** Two diverging versions of one directory, as each of two concurrent writers would see it. */
  readonly twoWriters: readonly [Image, Image];
}

export const SAMPLE_KEYS = 24;

export async function makeSamples(): Promise<Samples> {
  const [plain, withSnapshots] = [await fill([]), await fill([6, 16])];
  let shared = plain;
  const first = await extend(plain, async (node, dataDir) => {
    await put(node, 25, 26);
    // Skip the next segment, which may still be in preparation and is not part of the log yet.
    shared = new Map([...imageOf(dataDir)].filter(([path]) => !path.endsWith(".tmp")));
    await put(node, 27, 38, [33]);
  });
  const second = await extend(shared, (node) => put(node, 101, 110));
  return { plain, withSnapshots, twoWriters: [first, second] };
}

async function fill(snapshotsAfter: readonly number[]): Promise<Image> {
  const begun = await extend(new Map(), (node) => put(node, 1, 8, snapshotsAfter));
  return extend(begun, (node) => put(node, 9, SAMPLE_KEYS, snapshotsAfter));
}

function extend(
  image: Image,
  use: (node: OfflineNode, dataDir: string) => Promise<void>,
): Promise<Image> {
  return withDirectory(image, async (dataDir) => {
    await withNode(dataDir, (node) => use(node, dataDir));
    return imageOf(dataDir);
  });
}

async function put(
  { client, driver }: OfflineNode,
  first: number,
  last: number,
  snapshotsAfter: readonly number[] = [],
): Promise<void> {
  for (let key = first; key <= last; key++) {
    await client.put(`k${key}`, `value-${key}.`);
    if (snapshotsAfter.includes(key)) await driver.saveSnapshot();
  }
}
