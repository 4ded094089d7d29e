import { once } from "node:events";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, relative, sep } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

/** An old mtime, so that no file looks like a running process's heartbeat. */
const modified = new Date("2020-01-01");

/**
 * Packs a directory into gzipped JSON that maps relative paths (always with `/`) to base64 content.
 * View it with `gunzip -c FILE`. Log segments are mostly zeros and compress well. A socket left by
 * a killed process is stored as `null`.
 */
export function packDirectory(directory: string): Uint8Array {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() || entry.isSocket())
    .map((entry) => {
      const path = join(entry.parentPath, entry.name);
      const content = entry.isFile() ? readFileSync(path).toString("base64") : null;
      return [relative(directory, path).split(sep).join("/"), content] as const;
    })
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return gzipSync(JSON.stringify(Object.fromEntries(files)), { level: 9 });
}

/** Returns the base64 content of each path that `packDirectory` has packed. */
export function packedFiles(packed: Uint8Array): Readonly<Record<string, string | null>> {
  return JSON.parse(gunzipSync(packed).toString());
}

/** Recreates a directory packed by `packDirectory`. */
export async function unpackDirectory(packed: Uint8Array, directory: string): Promise<void> {
  for (const [path, content] of Object.entries(packedFiles(packed))) {
    const target = join(directory, path);
    mkdirSync(dirname(target), { recursive: true });
    if (content !== null) writeFileSync(target, Buffer.from(content, "base64"));
    else if (process.platform !== "win32") await makeDeadSocket(target);
    else continue;
    utimesSync(target, modified, modified);
  }
}

/** Closing a server unlinks its socket path, so the socket is renamed first. */
async function makeDeadSocket(target: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "socket-"));
  const server = createServer().listen(join(folder, "s"));
  try {
    await once(server, "listening");
    renameSync(join(folder, "s"), target);
  } finally {
    await new Promise((resolve) => server.close(resolve));
    rmSync(folder, { recursive: true });
  }
}
