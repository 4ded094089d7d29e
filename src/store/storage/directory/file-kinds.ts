import { EngineError } from "../../../base/errors.ts";
import type { FileStatus, FileSystem } from "../file-system.ts";
import { FileDamage, naming } from "../storage-errors.ts";

/** Returns an error for damage to a whole file or directory. */
export function pathDamage(path: string, what: string): FileDamage {
  const advice = "run 'd-engine repair' to see what is lost and what can be done";
  return new FileDamage(
    { path, offset: undefined, what },
    `${path} is damaged: ${what}; ${advice}`,
  );
}

/**
 * Returns a damage error if `status` is not of the `expected` kind. A missing path does not count
 * as damage.
 */
export function wrongKind(
  path: string,
  status: FileStatus | undefined,
  expected: "file" | "directory",
): FileDamage | undefined {
  if (status === undefined || status.kind === expected) return undefined;
  return pathDamage(path, `it is ${kindNames[status.kind]}, not ${kindNames[expected]}`);
}

/** Throws `DATA_CORRUPTION` if `status` is not of the `expected` kind. */
export function refuseWrongKind(
  path: string,
  status: FileStatus | undefined,
  expected: "file" | "directory",
): void {
  const damage = wrongKind(path, status, expected);
  if (damage !== undefined) throw damage;
}

/**
 * Runs `operation`, and turns its failure into `DATA_CORRUPTION` if `path` is the wrong kind of
 * file. The path is checked only after a failure, so a normal startup does no extra I/O.
 */
export async function expectingKind<T>(
  fileSystem: FileSystem,
  path: string,
  expected: "file" | "directory",
  operation: () => Promise<T>,
): Promise<T> {
  try {
    return await operation();
  } catch (error) {
    const status = await fileSystem.stat(path).catch(() => undefined);
    throw wrongKind(path, status, expected) ?? error;
  }
}

/** Returns whether `directory` exists. Throws `DATA_CORRUPTION` if it is not a directory. */
export async function checkDirectory(fileSystem: FileSystem, directory: string): Promise<boolean> {
  const status = await naming("reading", directory, () => fileSystem.stat(directory));
  refuseWrongKind(directory, status, "directory");
  return status !== undefined;
}

/**
 * Finds the entries in `names` that are not of the `expected` kind. All must be listed in
 * `directory`. Call this before opening them, because opening a named pipe blocks forever.
 *
 * @throws EngineError `INVALID_REQUEST` for a broken symbolic link. Its target may be on a volume
 *   that is not mounted, so it does not count as damage.
 */
export async function findWrongKinds(
  fileSystem: FileSystem,
  directory: string,
  names: readonly string[],
  expected: "file" | "directory",
): Promise<readonly FileDamage[]> {
  const found = await Promise.all(
    names.map(async (name) => {
      const path = `${directory}/${name}`;
      const status = await naming("reading", path, () => fileSystem.stat(path));
      if (status !== undefined) return wrongKind(path, status, expected) ?? [];
      const message = `${path} is a broken symbolic link: mount or restore its target, or remove it`;
      throw new EngineError("INVALID_REQUEST", message);
    }),
  );
  return found.flat();
}

const kindNames = { file: "a file", directory: "a directory", other: "a special file" } as const;
