import { createRequire } from "node:module";
import { EngineError } from "../base/errors.ts";

/** A static file of the page. */
export interface Asset {
  readonly contentType: string;
  readonly body: string;
}

/** The module that `tools/build/one-package/console-page.mjs` generates. */
export interface PageFiles {
  readonly html: string;
  /** Keyed by a name that includes the hash of the content. */
  readonly assets: ReadonlyMap<string, Asset>;
}

/** Loads the page's files. The build turns the call below into a plain `require`. */
export function loadPageFiles(): PageFiles {
  try {
    return createRequire(import.meta.url)("#page-files");
  } catch (cause) {
    const message =
      "the console cannot find its static files: exclude its package from your bundle, or " +
      'set console to "off"';
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}
