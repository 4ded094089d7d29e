import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { LogIndex } from "../../../src/base/ids.ts";
import { decodeRootContent } from "../../../src/member/server/repair/repair-pages.ts";
import type { StoredRoot } from "../../../src/store/kv/salvage/stored-root.ts";
import { openDirectoryRepair } from "../../../src/store/storage/node/open-file-storage.ts";
import { entryOf, testIdentity } from "../../../src/store/storage/testing/log-session.ts";
import { Slab } from "../../../src/wire/codec/slab.ts";
import type { WriteCommand } from "../../../src/wire/codec/write-command.ts";
import { encodeWriteCommand } from "../../../src/wire/codec/write-command-encoder.ts";
import { openStorage, withNode } from "./offline-node.ts";
import { SAMPLE_KEYS } from "./sample-directories.ts";
import { append } from "./stored-faults.ts";
import { type Image, imageOf, withDirectory, write } from "./stored-files.ts";

/** The keys of a checkpoint sample, in order. `kNN` has the value `value-NN.`. */
export const CHECKPOINT_KEYS: readonly string[] = [
  ...Array.from({ length: SAMPLE_KEYS }, (_, at) => `k${at + 10}`),
  ...["large", "leased", "ttl"],
];

export const SAMPLE_LEASE = 7;

/** A lone node's directory of format 2, with a checkpoint of small pages and no snapshot. */
export function checkpointSample(): Promise<Image> {
  return withDirectory(new Map(), async (dataDir) => {
    await (await openStorage(dataDir, testIdentity, true)).close();
    await appendWrites(dataDir, [
      { kind: "leaseGrant", id: SAMPLE_LEASE, ttlMs: hourMs, session: false },
      putOf("leased", "value-leased.", { lease: SAMPLE_LEASE }),
      putOf("ttl", "value-ttl.", { ttlMs: hourMs }),
    ]);
    // On a busy machine, maintenance would take an earlier checkpoint and add a page file.
    const options = { pageBytes: 128, inlineBytesMax: 32, skipsMaintenance: true };
    await withNode(
      dataDir,
      async ({ client, driver }) => {
        for (let n = 10; n < 10 + SAMPLE_KEYS; n++) await client.put(`k${n}`, `value-${n}.`);
        await client.put("large", "value-large.".padEnd(100, "x"));
        await driver.saveSnapshot();
      },
      options,
    );
    return new Map([...imageOf(dataDir)].filter(([path]) => !path.startsWith("snapshots")));
  });
}

/** Returns the directory without its oldest log segment, as after a purge. */
export function purgedSample(image: Image): Image {
  return new Map([...image].filter(([path]) => !/^log.0+1\.log$/.test(path)));
}

const hourMs = 3_600_000;

export function putOf(key: string, value: string, others: object = {}) {
  const put = { key: Buffer.from(key), value: Buffer.from(value), ttlMs: 0, lease: 0 };
  return { kind: "put", ...put, ...others } as const;
}

/** Appends committed commands to the log, and resolves to the index of the first. */
export async function appendWrites(
  dataDir: string,
  writes: readonly WriteCommand[],
): Promise<number> {
  let first = 0;
  await append(dataDir, ({ index, term }) => {
    const slab = new Slab();
    first = index + 1;
    const entries = writes.map((one, at) => {
      const command = encodeWriteCommand(slab, { ...one, stampMs: 1 });
      return entryOf(first + at, Math.max(1, term), { kind: "command", command });
    });
    return { entries, commitIndex: (index + writes.length) as LogIndex };
  });
  return first;
}

export function checkpointFile(dataDir: string, extension: ".pages" | ".root"): string {
  const names = readdirSync(join(dataDir, "pages")).filter((name) => name.endsWith(extension));
  if (names.length !== 1) throw new Error(`expected one ${extension} file, found ${names}`);
  return join(dataDir, "pages", names[0]!);
}

export function flipBit(file: string, offset: number): string {
  const bytes = readFileSync(file);
  if (offset < 0 || offset >= bytes.length) throw new Error(`${file} has no byte ${offset}`);
  bytes[offset]! ^= 1;
  rmSync(file);
  write(file, bytes);
  return file;
}

/** Damages the page or large value with this text. The records come before the history. */
export function damageText(dataDir: string, text: string) {
  const file = checkpointFile(dataDir, ".pages");
  return flipBit(file, readFileSync(file).indexOf(text));
}

/** Damages the top page of a tree. */
export async function damageTree(
  dataDir: string,
  tree: Parameters<StoredRoot["top"]>[0],
  bits = 2,
) {
  const repair = await openDirectoryRepair(dataDir);
  await repair.close();
  const { store } = await decodeRootContent(repair.findings.pages.checkpoint!.root!.content);
  // One flipped bit in a branch would be corrected.
  const { offset } = store.top(tree);
  for (let at = offset; at < offset + bits; at++) flipBit(checkpointFile(dataDir, ".pages"), at);
}
