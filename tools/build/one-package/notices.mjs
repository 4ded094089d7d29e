import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { packageFolder, readManifest } from "./manifests.mjs";

/**
 * Returns the license notices required by the third-party packages that the files come from.
 * @param {readonly string[]} files
 */
export function noticesOf(files) {
  const folders = new Set(
    files.filter((file) => /[\\/]node_modules[\\/]/.test(file)).map((file) => packageFolder(file)),
  );
  return [...folders]
    .sort()
    .map((folder) => {
      const licence = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name));
      const { name, version, license } = readManifest(folder);
      const text = licence === undefined ? "" : readFileSync(join(folder, licence), "utf8").trim();
      return `${name} ${version} (${license})\n\n${text}\n`;
    })
    .join(`\n${"-".repeat(80)}\n\n`);
}
