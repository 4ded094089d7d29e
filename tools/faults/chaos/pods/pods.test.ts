import { randomInt } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { whyNoPods } from "./enter.js";
import { runPods } from "./run-pods.js";

const why = whyNoPods();

// By `npm run pods -- upgrade`, pods of the first release are replaced, too: that has to be built first.
it("pods are replaced under load, with and without volumes, in turn and together", async ({
  skip,
  signal,
}) => {
  if (why !== undefined) {
    console.log(`pods skipped: ${why}`);
    skip(why);
  }
  const told: string[] = [];
  const { violations } = await runPods({
    acts: ["failover", "rolling", "empty", "together"],
    root: join(import.meta.dirname, "..", "..", "..", ".."),
    folder: mkdtempSync(join(tmpdir(), "d-engine-pods-")),
    seed: randomInt(2 ** 31),
    progress: (line) => told.push(line),
    signal,
  }).finally(() => console.log(told.join("\n")));
  expect(violations).toEqual([]);
}, 300_000);
