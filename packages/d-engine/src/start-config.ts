import { EngineError } from "@d-engine/client";
import { nearest, shownArgument } from "@d-engine/client/internal";

/**
 * Normalizes the arguments of `start` (a path and optional settings, or one object). The settings
 * are validated later.
 *
 * @throws EngineError `INVALID_REQUEST` if no data directory is given
 */
export function startConfigOf<Config extends { readonly dataDir: string }>(
  config: string | Config,
  settings?: Omit<Config, "dataDir">,
): Config | { readonly dataDir: string } {
  const given = typeof config === "string" ? { ...settings, dataDir: config } : config;
  const dataDir: unknown = given?.dataDir;
  if (typeof dataDir === "string" && dataDir !== "") return given;
  const wanted = "start: dataDir must be the path of a directory";
  const example = 'as in start("./data") or start({ dataDir: "./data" })';
  const other = nearest("dataDir", Object.keys(given ?? {}));
  const got = other === undefined || other === "dataDir" ? shownArgument(dataDir) : `only ${other}`;
  throw new EngineError("INVALID_REQUEST", `${wanted}, ${example}; got ${got}`);
}
