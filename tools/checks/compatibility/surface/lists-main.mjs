/**
 * Prints a checkout's user-facing surface as flat lists. The tests compare them with those in
 * `released`.
 *
 *   node tools/checks/compatibility/surface/lists-main.mjs tables|nodes|single-node CHECKOUT
 *
 * CHECKOUT is a folder in which `npm run build` has run; nothing in it is changed.
 */
import { join, resolve } from "node:path";
import { importBundled } from "../import-bundled.mjs";

const groups = ["tables", "nodes", "single-node"];
const [group = "", checkout = "", ...rest] = process.argv.slice(2);

if (!groups.includes(group) || checkout === "" || rest.length > 0) {
  console.error(
    `usage: node tools/checks/compatibility/surface/lists-main.mjs ${groups.join("|")} CHECKOUT`,
  );
  process.exit(2);
}

const { print } = await importBundled(join(import.meta.dirname, "lists-main.ts"));
await print(group, resolve(checkout), join(import.meta.dirname, "released"));
