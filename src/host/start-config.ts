import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { EngineError } from "../base/errors.ts";
import { nearest } from "../base/nearest.ts";
import { shownArgument } from "../client/api/arguments/shown-argument.ts";
import { checkTypedPath } from "../platform/user-files/typed-path.ts";
import { warnOfGarbledNames } from "./variable-names.ts";

/** The first argument of `start`: a path, a `file:` URL, or the settings including `dataDir`. */
export type StartArgument<Config> =
  string | URL | Config | (Omit<Config, "dataDir"> & { readonly dataDir: URL });

/**
 * Normalizes the arguments of `start` (a directory and optional settings, or one object). The
 * settings are validated later.
 *
 * @throws EngineError `INVALID_REQUEST` if no data directory is given
 */
export function startConfigOf<Config extends { readonly dataDir: string }>(
  config: StartArgument<Config>,
  settings?: Omit<Config, "dataDir">,
): Config {
  warnOfGarbledNames(process.env);
  const given =
    typeof config === "string" || isUrl(config)
      ? { ...settings, dataDir: config }
      : settings
        ? { ...config, ...settings }
        : config;
  const dataDir: unknown = given?.dataDir;
  if (isUrl(dataDir) || (typeof dataDir === "string" && dataDir !== "")) {
    const path = directoryPath(dataDir);
    return (path === dataDir ? given : { ...given, dataDir: path }) as Config;
  }
  const wanted = "start: dataDir must be the path of a directory";
  const example = 'as in start("./data") or start({ dataDir: "./data" })';
  const other = nearest("dataDir", Object.keys(given ?? {}));
  const got = other === undefined || other === "dataDir" ? shownArgument(dataDir) : `only ${other}`;
  throw new EngineError("INVALID_REQUEST", `${wanted}, ${example}; got ${got}`);
}

/**
 * Converts a `file:` URL to a path. A string counts as a URL only if it starts with `file://` and
 * is not the path of an existing directory, which earlier versions would have created.
 *
 * @throws EngineError `INVALID_REQUEST` for any other kind of URL, and for a mistyped path
 */
export function directoryPath(directory: string | URL): string {
  const path = pathOf(directory);
  checkTypedPath(path, "dataDir");
  return path;
}

function pathOf(directory: string | URL): string {
  const isPath =
    typeof directory === "string" && (!directory.startsWith("file://") || existsSync(directory));
  if (isPath) return directory;
  try {
    return fileURLToPath(String(directory));
  } catch (cause) {
    const message = `dataDir must be a path or a file: URL of this machine, got ${directory}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

/** Avoids `instanceof`, because test environments such as jsdom have their own `URL`. */
function isUrl(value: unknown): value is URL {
  return Object.prototype.toString.call(value) === "[object URL]";
}
