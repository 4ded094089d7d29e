// @group processes
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { examine, repairAndStart } from "../../../../test/server/repair/follow-remedy.ts";
import { tryStart } from "../../../../test/server/repair/offline-node.ts";
import {
  makeSamples,
  SAMPLE_KEYS,
  type Samples,
} from "../../../../test/server/repair/sample-directories.ts";
import { editSnapshot } from "../../../../test/server/repair/stored-faults.ts";
import {
  batchesIn,
  editBatch,
  editJson,
  FIELD,
  filesIn,
  type Image,
  readJson,
  withDirectory,
  writeSnapshot,
} from "../../../../test/server/repair/stored-files.ts";
import { repeats } from "../../../../tools/checks/thorough.ts";
import { isEngineError } from "../../../base/errors.ts";
import type { Random } from "../../../base/ports/random.ts";
import { seededRandom } from "../../../store/storage/testing/seeded-random.ts";

let samples: Samples;
beforeAll(async () => {
  samples = await makeSamples();
});

const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);
const below = (random: Random, bound: number): number => Math.floor(random.next() * bound);
const pick = <T>(random: Random, items: readonly T[]): T => items[below(random, items.length)]!;

/** Small changes are the most likely to be mistaken for valid data. */
function changeByte(random: Random, bytes: Uint8Array, at: number): void {
  const old = bytes[at]!;
  bytes[at] = pick(random, [old + 1, old - 1, 0, 0xff, below(random, 256)]);
}

/** Mutations that corrupt a directory while keeping all checksums valid. */
const mutations: Record<string, (dataDir: string, random: Random) => unknown> = {
  payload: (dataDir, random) => {
    const hasPayload = batchesIn(dataDir).filter(
      ({ file, offset }) => readFileSync(file)[offset + FIELD.kind]! <= 2,
    );
    editBatch(pick(random, hasPayload), (batch) => {
      changeByte(
        random,
        batch,
        FIELD.payload + below(random, batch.readUInt32LE(FIELD.payloadBytes)),
      );
    });
  },
  field: (dataDir, random) => {
    const offsets = Object.values(FIELD);
    editBatch(pick(random, batchesIn(dataDir)), (batch) =>
      changeByte(random, batch, pick(random, offsets)),
    );
  },
  snapshot: (dataDir, random) => {
    const file = filesIn(dataDir, ".pb").at(-1)!;
    const bytes = readFileSync(file);
    changeByte(random, bytes, below(random, bytes.length));
    writeSnapshot(file, bytes);
  },
  label: (dataDir, random) => {
    const name = { index: 1 + below(random, 40), term: 1 + below(random, 3) };
    editSnapshot(dataDir, random.next() < 0.5 ? { name } : { name, head: name });
  },
  identity: (dataDir, random) => {
    const file = join(dataDir, "identity.json");
    const identity = readJson(file);
    const bootstrap = identity.bootstrap as { members: object[] };
    const target = pick(random, [identity, bootstrap, bootstrap.members[0]!]);
    const value = pick(random, [undefined, null, 0, -1, 1.5, 3, "", "x", [], [null], {}]);
    Object.assign(target, { [pick(random, Object.keys(target))]: value });
    editJson(file, identity);
  },
};

/** Simulates the files left by two processes that overwrote each other's batches. */
function interleaved(writers: readonly [Image, Image], random: Random): Image {
  const image = new Map([...writers[1], ...writers[0]]);
  const switchChance = pick(random, [0.05, 0.2, 0.5]);
  let writer = below(random, 2);
  for (const [path, original] of image) {
    if (!path.endsWith(".log")) continue;
    const bytes = Buffer.from(original);
    for (let at = 0; at < bytes.length; at += 512) {
      if (random.next() < switchChance) writer = 1 - writer;
      const sector = writers[writer]!.get(path)?.subarray(at, at + 512);
      if (sector?.some((byte) => byte !== 0)) sector.copy(bytes, at);
    }
    image.set(path, bytes);
  }
  return image;
}

/**
 * Checks a repair's verdict against a real startup. Returns the remedy and the keys that survive.
 */
async function compare(dataDir: string, where: string) {
  const report = await examine(dataDir).catch((error: Error) => error);
  const started = await tryStart(dataDir);
  if (report instanceof Error) {
    expect(report, where).toMatchObject({ code: "VERSION_MISMATCH" });
    return { remedy: "upgrade", keys: [] };
  }
  if (report.remedy === "none") {
    expect(started, where).not.toBeInstanceOf(Error);
    return { remedy: "none", keys: [] };
  }
  if (started instanceof Error) {
    expect(isEngineError(started) ? started.code : started, where).toMatch(
      /^(?:DATA_CORRUPTION|NODE_REMOVED)$/,
    );
  }
  const repaired = await repairAndStart(dataDir);
  expect(repaired.started, where).not.toBeInstanceOf(Error);
  const { remedy, state } = repaired.report;
  const keys = repaired.started as readonly string[];
  if (remedy === "goBack") expect(keys, where).toHaveLength(state!.keys);
  return { remedy, keys };
}

describe("the repair verdict", () => {
  it("agrees with a real startup on corrupt data that has valid checksums", async () => {
    const kinds = Object.entries(mutations);
    const remedies = new Set<string>();
    for (const seed of seedsUpTo(repeats(125))) {
      const random = seededRandom(seed);
      const [kind, mutate] = kinds[seed % kinds.length]!;
      const hasSnapshots = kind === "snapshot" || kind === "label" || random.next() < 0.5;
      await withDirectory(hasSnapshots ? samples.withSnapshots : samples.plain, async (dataDir) => {
        if (hasSnapshots && random.next() < 0.3) rmSync(filesIn(dataDir, ".log")[0]!);
        mutate(dataDir, random);
        const where = `seed ${seed}, ${kind}`;
        const { remedy, keys } = await compare(dataDir, where);
        if (remedy === "mend") expect(keys, where).toHaveLength(SAMPLE_KEYS);
        remedies.add(remedy);
      });
    }
    expect([...remedies]).toEqual(expect.arrayContaining(["none", "mend", "goBack"]));
  }, 240_000);

  it("agrees with a real startup on a log that two processes wrote concurrently", async () => {
    const remedies = new Set<string>();
    for (const seed of seedsUpTo(repeats(40))) {
      await withDirectory(interleaved(samples.twoWriters, seededRandom(seed)), async (dataDir) => {
        remedies.add((await compare(dataDir, `seed ${seed}`)).remedy);
      });
    }
    // Each process acknowledged writes that the other one does not have.
    expect(remedies).not.toContain("mend");
    expect(remedies).toContain("goBack");
  }, 240_000);
});
