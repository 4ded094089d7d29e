/**
 * Records a release's compatibility baseline from a clean build of its commit. See
 * docs/internals/releasing.md.
 *
 *   node tools/checks/compatibility/record-main.mjs VERSION
 */
import { join } from "node:path";
import { ensureBuiltOrExit } from "../../build/ensure-built.mjs";
import { RELEASES, VERSIONS } from "./releases.mjs";

const [version, ...rest] = process.argv.slice(2);
const release = RELEASES.find((entry) => entry.version === version);
if (release === undefined || rest.length > 0) {
  console.error("usage: node tools/checks/compatibility/record-main.mjs VERSION");
  console.error(`VERSION must be listed in releases.mjs, which has ${VERSIONS.join(", ")}`);
  process.exit(2);
}

const root = join(import.meta.dirname, "..", "..", "..");
process.chdir(root);
await ensureBuiltOrExit([".", "tools/checks/compatibility/stored-data"]);
// Imported late, because a fresh clone has the bundler only after the build.
const { importBundled } = await import("./import-bundled.mjs");
const { record } = await importBundled(join(import.meta.dirname, "record-main.ts"));
await record(release, root);
