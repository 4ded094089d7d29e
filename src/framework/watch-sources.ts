import { type FSWatcher, readdirSync, watch } from "node:fs";
import { join, sep } from "node:path";
import { filesSync } from "../platform/threads/files-sync.ts";

interface SourceListener {
  readonly onEdit: () => void;
  /** Called at most once, if some folders cannot be watched. */
  readonly onProblem: (problem: string) => void;
}

const sourceFile = /\.[cm]?[jt]sx?$/;
const skippedFolder = /^\.|^node_modules$/;

/**
 * Reports changes of the source files below `root`, without keeping the process alive. Returns how to
 * stop. The recursive mode of `fs.watch` cannot skip `node_modules`.
 */
export function watchSources(
  root: string,
  { onEdit, onProblem }: SourceListener,
  foldersMax = 2_000,
): () => void {
  const watchers = new Map<string, FSWatcher>();
  let hasReported = false;
  const report = (error: unknown): void => {
    if (hasReported || Object(error).code === "ENOENT") return;
    hasReported = true;
    onProblem(`cannot watch all of ${root}: ${error}`);
  };
  const remove = (path: string): void => {
    for (const [folder, watcher] of watchers) {
      if (!(folder + sep).startsWith(path + sep)) continue;
      watcher.close();
      watchers.delete(folder);
    }
  };
  const onChange = (folder: string, event: string, name: string | null): void => {
    if (name === null || sourceFile.test(name)) onEdit();
    if (name === null || event !== "rename" || skippedFolder.test(name)) return;
    remove(join(folder, name));
    if (add(join(folder, name))) onEdit();
  };
  /** Returns whether `folder` contains sources. */
  const add = (folder: string): boolean => {
    try {
      // With `bigint`, a socket does not disturb `import()`; see `hidingSocket`.
      if (!filesSync.lstat(folder, { bigint: true }).isDirectory()) return false;
      if (watchers.size === foldersMax) throw new RangeError(`more than ${foldersMax} folders`);
      const watcher = watch(folder, { persistent: false }, onChange.bind(undefined, folder));
      watchers.set(folder, watcher.on("error", report));
      return readdirSync(folder, { withFileTypes: true })
        .filter(({ name }) => !skippedFolder.test(name))
        .map((one) => (one.isDirectory() ? add(join(folder, one.name)) : sourceFile.test(one.name)))
        .includes(true);
    } catch (error) {
      report(error);
      return false;
    }
  };
  add(root);
  return () => remove(root);
}
