import { execFile } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

/** The supported major versions of Node.js. */
export const NODE_MAJORS = [26];

const run = promisify(execFile);
const downloadTimeoutMs = 180_000;

/**
 * Returns the path of a Node.js binary of the given version. Downloads it from the npm registry and
 * caches it in the checkout's `.tmp`. Rejects if it is unavailable.
 * @param {string} root the checkout
 * @param {number | string} version a major or full version
 * @returns {Promise<string>}
 */
export async function nodeBinary(root, version) {
  if (version === Number(process.versions.node.split(".")[0])) return process.execPath;
  return await binaryOf(root, `node-${process.platform}-${process.arch}@${version}`, "bin/node");
}

/**
 * Returns the path of one file from an npm package, even one for another system. Caches it in the
 * checkout's `.tmp`. Rejects if it is unavailable.
 * @param {string} root the checkout
 * @param {string} spec the package's name and version
 * @param {string} file a path in the package
 * @returns {Promise<string>}
 */
export async function binaryOf(root, spec, file) {
  const cache = join(root, ".tmp", "binaries");
  const folder = join(cache, spec.replaceAll("/", "+"));
  const binary = join(folder, "package", file);
  if (existsSync(binary)) return binary;
  mkdirSync(cache, { recursive: true });
  // Unpack elsewhere and rename, so that an interrupted run leaves no partial binary.
  const partial = mkdtempSync(join(cache, "partial-"));
  try {
    const options = { cwd: partial, timeout: downloadTimeoutMs };
    await run("npm", ["pack", "--silent", "--prefer-offline", spec], options);
    await run("sh", ["-c", 'tar -xzf *.tgz "package/$0" && rm *.tgz', file], options);
    rmSync(folder, { recursive: true, force: true });
    // Some tests run the binary as another user.
    chmodSync(partial, 0o755);
    renameSync(partial, folder);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  return binary;
}
