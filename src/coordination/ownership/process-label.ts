import { hostname } from "node:os";
import { basename, sep } from "node:path";

/** The process that holds or waits for a lock, or runs a scheduled job. */
export interface ProcessInfo {
  readonly machine: string;
  readonly pid: number;
  /** `process.title` if the program has set it, or else the file name of its script. */
  readonly name: string;
}

/** Limits each part of a label, which is part of a key. */
const partCharsMax = 63;

/** Returns the suffix that names this process in the IDs that it creates: `@PID@MACHINE@NAME`. */
export function processLabel(): string {
  const { argv } = process;
  // On Windows, the title belongs to the console window. This folder may not import `platform`.
  const title = sep === "\\" ? process.argv0 : process.title;
  if (label?.title !== title) {
    const isDefault = /(?:^|[\\/])node(?:\.exe)?$/.test(title) || title === process.argv0;
    const name = isDefault ? basename(argv[1] ?? "node") : title;
    label = { title, text: `@${process.pid}@${escaped(hostname())}@${escaped(name)}` };
  }
  return label.text;
}

let label: { readonly title: string; readonly text: string } | undefined;

function escaped(text: string): string {
  let result = "";
  // A round trip through UTF-8 replaces unpaired surrogates, which cannot be escaped.
  for (const character of Buffer.from(text).toString()) {
    const next = result + encodeURIComponent(character);
    if (next.length > partCharsMax) break;
    result = next;
  }
  return result;
}

/** Reads the process from an ID or a key that ends in one. IDs of version 0.2.0 name none. */
export function processOf(id: string): ProcessInfo | undefined {
  const [, pid, machine = "", name = ""] = /@(\d{1,10})@([^@/]*)@([^@/]*)$/.exec(id) ?? [];
  if (pid === undefined) return undefined;
  try {
    return {
      machine: decodeURIComponent(machine),
      pid: Number(pid),
      name: decodeURIComponent(name),
    };
  } catch (error) {
    // Any client can write keys that look like ours.
    if (error instanceof URIError) return undefined;
    throw error;
  }
}
