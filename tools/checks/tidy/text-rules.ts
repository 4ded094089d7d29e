import { isProduct, lineAt, matches, type SourceFile, type Violation } from "./source.ts";

/** Finds unfinished work: focused or skipped tests, and notes without an issue number. */
export function findLeftovers(file: SourceFile): Violation[] {
  return [
    ...matches(
      file,
      "code",
      /\b(?:it|test|describe|suite|bench)(?:\.\w+)*\.(?:only|skip|todo)\b/g,
      (found) => `${found} hides tests`,
    ),
    ...matches(file, "comments", /\b(?:FIXME|XXX|HACK)\b/g, (found) => `leftover ${found}`),
    ...matches(
      file,
      "comments",
      /\bTODO\b(?!\(#\d+\))/g,
      () => "TODO needs an issue number, as in TODO(#12)",
    ),
    ...matches(file, "comments", /@ts-(?:ignore|nocheck)\b/g, (found) => `${found} hides errors`),
  ];
}

/** Finds default exports. Named exports are the same everywhere and can be searched for. */
export function findDefaultExports(file: SourceFile): Violation[] {
  if (/(?:^vitest|\/next|\/vite)\.config\.\w+$/.test(file.path)) return []; // these tools require one
  if (file.path.endsWith("/handler-main.ts")) return []; // so does `queue.work` of a file
  const pattern = /\bexport\s+default\b|\bexport\s*\{[^}]*\bas\s+default\b/g;
  return matches(file, "code", pattern, () => "has a default export; use a named export");
}

/** Finds `export *` in an index, which must list its names. */
export function findStarExports(file: SourceFile): Violation[] {
  if (!file.path.endsWith("/index.ts") || file.path.startsWith("src/wire/proto/")) return [];
  return matches(file, "code", /\bexport\s+(?:type\s+)?\*/g, () => "export *: list the names");
}

/** Finds registry hosts in a lock file, which would tie every checkout to that host. */
export function findRegistryHosts(path: string, text: string): Violation[] {
  return [...text.matchAll(/"resolved": *"https?:\/\/([^/"]+)/g)].map((match) => ({
    path,
    line: lineAt(text, match.index),
    message: `contains the registry host ${match[1]}; set omit-lockfile-registry-resolved and reinstall`,
  }));
}

/**
 * `npm ci` rejects a lock file that lacks an optional package, even one for another platform. npm
 * silently writes such a file if the registry does not have them all.
 */
export function findLockGaps(path: string, text: string): Violation[] {
  const { packages } = JSON.parse(text) as {
    readonly packages: Readonly<Record<string, { readonly optionalDependencies?: object }>>;
  };
  const locked = new Set(Object.keys(packages).map((key) => key.split("node_modules/").at(-1)));
  return Object.entries(packages).flatMap(([key, { optionalDependencies = {} }]) =>
    Object.keys(optionalDependencies)
      .filter((name) => !locked.has(name))
      .map((name) => ({
        path,
        line: lineAt(text, text.indexOf(`"${key}"`)),
        message: `lacks ${name}, an optional dependency of ${key}: npm ci would reject it`,
      })),
  );
}

/** Finds product code that checks the operating system instead of using the `Platform` interface. */
export function findPlatformChecks(file: SourceFile): Violation[] {
  if (!isProduct(file.path) || file.path.startsWith("src/platform/")) return [];
  return matches(file, "code", /\bprocess\.platform\b/g, () => "use thisPlatform() instead");
}
