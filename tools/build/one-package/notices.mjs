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
  /** The first package with each license text, ignoring white space. @type {Map<string, string>} */
  const firstUsers = new Map();
  return [...folders]
    .sort()
    .map((folder) => {
      const licence = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name));
      const { name, version, license } = readManifest(folder);
      const text = licence === undefined ? "" : readFileSync(join(folder, licence), "utf8").trim();
      const words = text.replace(/\s+/g, " ");
      const first = firstUsers.get(words);
      if (first === undefined && text !== "") firstUsers.set(words, name);
      const notice = first === undefined ? text : `Same license text as ${first}, above.`;
      return `${name} ${version} (${license})\n\n${notice}\n`;
    })
    .join(`\n${"-".repeat(80)}\n\n`);
}
