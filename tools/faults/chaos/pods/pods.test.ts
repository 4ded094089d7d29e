import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { isBeforeRelease } from "../../../checks/before-release.js";
import { seed } from "../../../checks/seed.js";
import { whyNoPods } from "./enter.js";
import { runPods } from "./run-pods.js";

const why = whyNoPods();

// `npm run pods -- upgrade` also upgrades from the first release, which must be built first.
it.runIf(isBeforeRelease)(
  "survives pod replacement under load, whether rolling, with empty volumes, or all at once",
  async ({ skip, signal }) => {
    if (why !== undefined) {
      console.log(`pods skipped: ${why}`);
      skip(why);
    }
    const lines: string[] = [];
    const { violations } = await runPods({
      acts: ["failover", "rolling", "empty", "together"],
      root: join(import.meta.dirname, "..", "..", "..", ".."),
      folder: mkdtempSync(join(tmpdir(), "d-engine-pods-")),
      seed,
      progress: (line) => lines.push(line),
      signal,
    }).finally(() => console.log(lines.join("\n")));
    expect(violations).toEqual([]);
  },
  300_000,
);
