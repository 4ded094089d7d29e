import { fileURLToPath, pathToFileURL } from "node:url";
import { compiled } from "./clients/site.js";

/** Options of Node.js that load a script of this tool before a program, which tell it this. */
export function preload(script: URL, told: Readonly<Record<string, number>>): string[] {
  const url = pathToFileURL(compiled(fileURLToPath(script)));
  for (const [name, value] of Object.entries(told)) url.searchParams.set(name, String(value));
  return ["--import", url.href];
}
