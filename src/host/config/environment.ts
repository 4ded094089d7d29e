import { withIntendedNames } from "../variable-names.ts";
import { findKey } from "./find-key.ts";
import type { Given } from "./given.ts";

/** Environment variables, such as `process.env`. */
export type Environment = Readonly<Record<string, string | undefined>>;

const OWN_PREFIX = "D_ENGINE__";
/** The environment variable prefix that the Rust implementation of d-engine uses. */
const UPSTREAM_PREFIX = "RAFT__";

/**
 * Extracts settings from the environment: `D_ENGINE__RAFT__ELECTION__ELECTION_TIMEOUT_MS` maps to
 * `raft.election.election_timeout_ms`. The Rust implementation's `RAFT__` prefix also works, and
 * with it the leading `raft` section is optional. Empty variables are ignored.
 */
export function readEnvironment(environment: Environment): Given[] {
  return Object.entries(withIntendedNames(environment)).flatMap(([name, raw]) => {
    if (raw === undefined || raw === "") return [];
    const path = pathOf(name);
    if (path === undefined) return [];
    const source = "environment";
    const meaning = findKey(path);
    return [{ key: name, path, raw, text: true, origin: "environment", source, meaning } as const];
  });
}

function pathOf(name: string): string | undefined {
  const own = name.startsWith(OWN_PREFIX);
  if (!own && !name.startsWith(UPSTREAM_PREFIX)) return undefined;
  const rest = name.slice(own ? OWN_PREFIX.length : UPSTREAM_PREFIX.length);
  const path = rest.toLowerCase().split("__").join(".");
  if (own || findKey(path).kind !== "unknown") return path;
  const within = `raft.${path}`;
  return findKey(within).kind === "unknown" ? path : within;
}
