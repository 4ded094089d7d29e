import { existsSync, mkdirSync, readdirSync, watch } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

/** The steps of a node's work on its files at which a kill can be aimed. */
export const AIMS = ["pageFile", "root", "deletion", "cleaning", "conversion"] as const;
export type Aim = (typeof AIMS)[number];

export interface Target {
  readonly dataDir: string;
  /** Returns the value of one of the running node's metrics. */
  metric(name: string): Promise<number>;
}

/** An aim counts as missed after this long. */
const aimMsMax = 15_000;
const pollMs = 5;

/** Resolves with true as soon as a node under load takes this step, or with false if it does not. */
export async function reach(aim: Exclude<Aim, "conversion">, target: Target): Promise<boolean> {
  const pages = join(target.dataDir, "pages");
  const isPageFile = (path: string): boolean => path.endsWith(".pages");
  switch (aim) {
    case "pageFile":
      return await fileEvent([pages], (path) => isPageFile(path) && existsSync(path));
    case "root":
      return await fileEvent([pages], (path) => path.endsWith(".root.tmp"));
    case "deletion":
      return await fileEvent([pages], (path) => isPageFile(path) && !existsSync(path));
    case "cleaning":
      // A pass ends in memory. The checkpoint that follows makes it count.
      return (await cleaned(target)) && (await fileEvent([pages], () => true));
  }
}

/** Resolves at this step of a conversion, or at its last one, which removes the snapshot. */
export function reachConversion(dataDir: string, step: number): Promise<boolean> {
  const [pages, snapshots] = [join(dataDir, "pages"), join(dataDir, "snapshots")];
  let left = step;
  return fileEvent([dataDir, pages, snapshots], (path) => {
    if (path.startsWith(join(snapshots, "/"))) return true;
    return /\.(pages|root)|identity\.json/.test(path.slice(dataDir.length)) && --left === 0;
  });
}

/** Whether the directory has a page file or root that no finished checkpoint accounts for. */
export function hasUnfinishedCheckpoint(dataDir: string): boolean {
  const pages = join(dataDir, "pages");
  const names = existsSync(pages) ? readdirSync(pages).sort() : [];
  const roots = names.filter((name) => name.endsWith(".root"));
  return roots.length > 1 || names.at(-1) !== roots.at(-1);
}

async function cleaned({ metric }: Target): Promise<boolean> {
  const before = await metric("page_cleanings_total");
  for (const untilMs = performance.now() + aimMsMax; performance.now() < untilMs;) {
    if ((await metric("page_cleanings_total")) > before) return true;
    await pause(pollMs);
  }
  return false;
}

/** Waits until a file for which `isWanted` holds is created, renamed or deleted. */
function fileEvent(directories: string[], isWanted: (path: string) => boolean): Promise<boolean> {
  return new Promise((resolve) => {
    const end = (isReached: boolean): void => {
      clearTimeout(late);
      for (const watcher of watchers) watcher.close();
      resolve(isReached);
    };
    const late = setTimeout(() => end(false), aimMsMax);
    const watchers = directories.map((directory) => {
      mkdirSync(directory, { recursive: true });
      return watch(directory, (kind, name) => {
        if (kind === "rename" && name !== null && isWanted(join(directory, name))) end(true);
      });
    });
  });
}
