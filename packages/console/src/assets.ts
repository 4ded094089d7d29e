import { readdir, readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { EngineError } from "@d-engine/core";

/** A static file of the page. The files are few and small, so they are kept in memory. */
export interface Asset {
  readonly contentType: string;
  readonly body: Buffer;
}

const script = "text/javascript; charset=utf-8";
const style = "text/css; charset=utf-8";

/** Loads the page's files, keyed by URL path. No other file in these directories is served. */
export async function readAssets(): Promise<ReadonlyMap<string, Asset>> {
  const sources = folderOf("#page");
  const modules = folderOf("#page-script");
  const charts = folderOf("#charts");
  const files: readonly (readonly [path: string, contentType: string, file: string])[] = [
    ["/", "text/html; charset=utf-8", join(sources, "index.html")],
    ["/console/style.css", style, join(sources, "style.css")],
    ["/console/queues.css", style, join(sources, "queues.css")],
    ["/console/icon.svg", "image/svg+xml", join(sources, "icon.svg")],
    ["/console/uplot.css", style, join(charts, "uPlot.min.css")],
    ["/console/uplot.js", script, join(charts, "uPlot.iife.min.js")],
    ...(await readdir(modules))
      .filter((name) => name.endsWith(".js"))
      .map((name) => [`/console/${name}`, script, join(modules, name)] as const),
  ];
  const read = files.map(
    async ([path, contentType, file]) =>
      [path, { contentType, body: await readFile(file) }] as const,
  );
  return new Map(await Promise.all(read));
}

/** Returns the directory of the file that this subpath import resolves to. */
function folderOf(name: string): string {
  try {
    return dirname(createRequire(import.meta.url).resolve(name));
  } catch (cause) {
    const message =
      "the console cannot find its static files: exclude its package from your bundle, or " +
      'set console to "off"';
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}
