import { readFileSync } from "node:fs";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { filesSync } from "../../../platform/threads/files-sync.ts";

const scheme = "unix:";

/**
 * Resolves a `unix:PATH` endpoint. In directories that cannot hold a socket, PATH is a regular file
 * that contains the real socket path, and each new listener rewrites it.
 * @internal
 */
export function socketPlace(endpoint: string): string {
  if (thisPlatform().socketsAreFiles) return endpoint;
  const path = endpoint.slice(scheme.length);
  try {
    if (!filesSync.lstat(path).isFile()) return endpoint;
    return scheme + (readFileSync(path, "utf8").trimEnd() || path);
  } catch {
    // No process is listening right now. The connection attempt will report that.
    return endpoint;
  }
}
