import { lstatSync, readFileSync } from "node:fs";

const scheme = "unix:";

/**
 * Where the socket of an endpoint `unix:PATH` is now. Some directories can hold none; there a file at PATH
 * names one, and each process that listens writes it anew.
 * @internal
 */
export function socketPlace(endpoint: string): string {
  const path = endpoint.slice(scheme.length);
  try {
    if (!lstatSync(path).isFile()) return endpoint;
    return scheme + (readFileSync(path, "utf8").trimEnd() || path);
  } catch {
    // Nobody listens at the moment, which the attempt to connect tells.
    return endpoint;
  }
}
