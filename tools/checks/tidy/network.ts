import { isProduct, lineAt, matches, type SourceFile, type Violation } from "./source.ts";

const isProduction = (path: string) =>
  isProduct(path) && !/^src\/(?:testing|simulator|console\/web)\//.test(path);

/** The folders that may open connections. They handle limits, TLS, proxies and DNS changes. */
const allowedFolders: readonly RegExp[] = [
  /^src\/wire\/rpc\/client\//,
  /^src\/member\/server\/wire\//,
  /^src\/member\/backup\/targets\/s3\/http-request\.ts$/,
  // Requests to the process's own development server.
  /^src\/framework\/reload-on-edits\.ts$/,
  // Local sockets inside a data directory.
  /^src\/store\/storage\/node\//,
  /^src\/platform\//,
];

/**
 * Finds connections opened outside the allowed folders. Ad hoc connections tend to mistake a proxy
 * for a member, lack timeouts, or accept messages that the next hop rejects.
 */
export function findStrayConnections(file: SourceFile): Violation[] {
  if (!isProduction(file.path) || allowedFolders.some((folder) => folder.test(file.path)))
    return [];
  const opening =
    /\bnew (?:WebSocket|Socket|Agent)\(|(?<![.#\w])fetch\(|\b(?:net|tls|https?)\.(?:connect|createConnection|request|get)\(/g;
  const named =
    /\bimport\s*\{[^}]*\b(?:connect|createConnection|request|get|Agent)\b[^}]*\}\s*from\s*"/g;
  const imported = [...file.text.matchAll(named)].filter(({ index, 0: found }) =>
    /^node:(?:net|tls|https?|http2)"/.test(file.text.slice(index + found.length)),
  );
  return [
    ...matches(file, "code", opening, (found) => `${found} opens a connection outside of wire/`),
    ...imported.map(({ index }) => ({
      path: file.path,
      line: lineAt(file.text, index),
      message: "imports an API that opens connections: use dial from wire/, or Http2Channel",
    })),
  ];
}

/**
 * Finds size limits that are defined twice under one name. If the values drift apart, one hop
 * accepts what the next rejects.
 */
export function findRepeatedSizes(files: readonly SourceFile[]): Violation[] {
  const first = new Map<string, string>();
  const found: Violation[] = [];
  for (const file of files) {
    if (
      !isProduction(file.path) ||
      !/^src\/(?:wire\/rpc|client|member\/(?:node|server))\//.test(file.path)
    )
      continue;
    for (const match of file.code.matchAll(/\b(\w+(?:BytesMax|_BYTES_MAX))\s*[:=]\s*[1-9]/g)) {
      const [, name = ""] = match;
      const known = first.get(name);
      if (known === undefined) first.set(name, file.path);
      else if (known !== file.path) {
        const message = `${name} is also defined in ${known}: import it, or choose another name`;
        found.push({ path: file.path, line: lineAt(file.text, match.index), message });
      }
    }
  }
  return found;
}
