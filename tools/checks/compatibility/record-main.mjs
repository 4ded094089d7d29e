/**
 * Records the stored data of the last release in `releases.mjs`, with a clean build of its commit. See
 * docs/internals/releasing.md.
 */
import { execFileSync } from "node:child_process";
import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ensureBuiltOrExit } from "../../build/ensure-built.mjs";
import {
  buildLastRelease,
  LAST_RELEASE,
  MISSING_COMMIT,
} from "../../faults/chaos/versions/old-build.ts";

process.chdir(join(import.meta.dirname, "..", "..", ".."));
await ensureBuiltOrExit("code");

const storedData = join(import.meta.dirname, "stored-data");
const folder = join(storedData, "released", LAST_RELEASE.version);
if (existsSync(folder)) throw new Error(`${folder} exists, and a record is never replaced`);
const checkout = await buildLastRelease();
if (checkout === undefined) throw new Error(MISSING_COMMIT);

// A partial record must not pass for a complete one.
const partial = join(".tmp", "stored-data");
rmSync(partial, { recursive: true, force: true });
const program = join(storedData, "write-fixtures-main.ts");
execFileSync(process.execPath, [program, "--checkout", checkout, "--to", partial], {
  stdio: "inherit",
});
renameSync(partial, folder);
console.log(`wrote ${folder}`);
