// @group processes
import { beforeAll, describe, expect, it } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import {
  drawHistory,
  drawing,
  repaired,
  type StoreHistory,
  served,
  without,
  withoutRootCopies,
} from "./store-history.ts";
import type { Image } from "./stored-files.ts";

const seed = Number(process.env.SEED ?? 1);

let history: StoreHistory;
beforeAll(async () => {
  history = await drawHistory(seed);
});

const faults = {
  deleted: () => undefined,
  "cut short": (bytes: Buffer, at: number) => bytes.subarray(0, at),
  flipped: (bytes: Buffer, at: number) =>
    Buffer.from(bytes).fill(bytes[at]! ^ (1 << (at % 8)), at, at + 1),
};

describe.each(["with", "without"])("a directory %s copies of its roots", (kind) => {
  const written = (image: Image) => (kind === "with" ? image : withoutRootCopies(image));

  it.each(Object.entries(faults))(
    "loses only what a file alone held if it is %s",
    async (fault, cause) => {
      const below = drawing(seed + fault.length);
      // Spares would hide most damage, so only one stays.
      const whole = written(history.images.at(-1)!);
      const spare = [...whole.keys()].find((path) => path.endsWith(".spare"))!;
      const image = without(whole, /spare$/).set(spare, whole.get(spare)!);
      const newest = history.states.at(-1)!.values;
      for (const [path, bytes] of kind === "with" ? image : without(image, /^(?!pages)/)) {
        const at = below(bytes.length);
        const name = `${path} ${fault} at ${at}`;
        const others = new Map([...image].filter(([other]) => other !== path));
        const left = cause(bytes, at);
        const damaged = left === undefined ? others : new Map(others).set(path, left);
        expect((await served(damaged)) ?? newest, name).toEqual(newest);
        const { report, values } = await repaired(history, damaged, name);
        const isOnlyRoot = path.endsWith(".root") && kind === "without" && fault !== "flipped";
        if (!/\.(pages|log)$/.test(path) && !isOnlyRoot) expect(values, name).toEqual(newest);
        if (report.lost === undefined && !report.affected?.isLost)
          expect(values, name).toEqual(newest);
        if (path.endsWith(".pages")) expect(report.lost, name).toBeUndefined();
        // A value is safe in the file that had it first, unless its key also needs a lease.
        const lost = [...newest].filter(([key, value]) => {
          const first = firstFileWith(value);
          const isKept = others.has(first) && !value.endsWith("!");
          return isKept && values.get(key) !== value;
        });
        expect(lost, name).toEqual([]);
      }
    },
  );

  it("names what a copy lacks, whenever each of its files was listed and read", async () => {
    const below = drawing(seed);
    const images = history.images.map(written);
    for (let round = 0; round < repeats(24); round++) {
      const name = `copy ${round}`;
      const copy = drawCopy(images, below);
      const started = await served(copy);
      const { report, values } = await repaired(history, copy, name);
      if (started !== undefined) {
        expect(
          history.states.map((state) => state.values),
          name,
        ).toContainEqual(started);
        if (report.remedy === "none" || report.remedy === "mend")
          expect(started, name).toEqual(values);
      }
      const lost = [...history.states.at(-1)!.values].filter(([key, value]) => {
        const isKept = key < "k140" && copy.has(firstFileWith(value)) && !value.endsWith("!");
        return isKept && values.get(key) !== value;
      });
      expect(lost, name).toEqual([]);
    }
  });
});

function firstFileWith(value: string): string {
  const files = history.images.flatMap((image) => [...image]);
  return files.find(([path, bytes]) => path.endsWith(".pages") && bytes.includes(value))?.[0] ?? "";
}

/** Lists each folder at some time, and reads each file then or later, perhaps onto an older copy. */
function drawCopy(images: readonly Image[], below: (bound: number) => number): Image {
  const copy = without(images[0]!, below(3) === 0 ? /^$/ : /^(log|pages)/);
  for (const folder of ["log", "pages"]) {
    const listed = below(images.length);
    for (const path of images[listed]!.keys()) {
      const bytes = images[listed + below(images.length - listed)]!.get(path);
      if (path.startsWith(folder) && bytes !== undefined) copy.set(path, bytes);
    }
  }
  return copy;
}
