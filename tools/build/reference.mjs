/**
 * Generates the references for the API, the commands and the settings from the built packages.
 *
 *   node tools/build/reference.mjs           replaces the pages
 *   node tools/build/reference.mjs --check   writes nothing; exits with 1 if a page is out of date
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { configurationPage } from "../../src/host/config/configuration-page.ts";
import { apiPages } from "./api-docs/api-pages.mjs";
import { commandPage } from "./command-page.mjs";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
const notice = "<!-- Generated from the source by npm run reference. Do not edit. -->";

const pages = new Map([
  ["docs/commands.md", await commandPage(notice)],
  ["docs/configuration.md", configurationPage()],
]);
for (const [file, text] of await apiPages(notice)) pages.set(`docs/api/${file}`, text);

for (const [page, text] of pages) {
  const path = join(root, page);
  if (!process.argv.includes("--check")) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  } else if (!existsSync(path) || readFileSync(path, "utf8") !== text) {
    process.stderr.write(`${page} is out of date: npm run reference\n`);
    process.exitCode = 1;
  }
}
