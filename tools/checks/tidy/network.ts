import { lineAt, matches, type SourceFile, type Violation } from "./source.js";

const production =
  /^packages\/(?!testing\/|simulator\/)[\w-]+\/src\/(?!.*(?:\.test\.ts$|\/testing\/))/;

/** Where connections are opened, and what is known there: bounds, TLS, proxies, names that move. */
const places: readonly RegExp[] = [
  /^packages\/rpc\/src\/client\//,
  /^packages\/server\/src\/wire\//,
  // Sockets in a data directory, which lead nowhere else.
  /^packages\/storage\/src\/node\//,
];

/**
 * Every way to another machine is opened in one of few places: whoever opens one elsewhere asks a proxy for
 * members, waits for ever, or accepts what the next hop refuses.
 */
export function findStrayConnections(file: SourceFile): Violation[] {
  if (!production.test(file.path) || places.some((place) => place.test(file.path))) return [];
  const opening =
    /\bnew (?:GrpcCalls|WebSocket|Socket|Agent)\(|(?<![.#\w])fetch\(|\b(?:net|tls|https?)\.(?:connect|createConnection|request|get)\(/g;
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
      message: "imports what opens connections: use dial of wire/, or Http2Channel",
    })),
  ];
}

/**
 * A size that two hops know by the same name has one value: with two, one of them will accept what the other
 * refuses. What differs has another name.
 */
export function findRepeatedSizes(files: readonly SourceFile[]): Violation[] {
  const first = new Map<string, string>();
  const found: Violation[] = [];
  for (const file of files) {
    if (!production.test(file.path) || !/^packages\/(?:rpc|client|node|server)\//.test(file.path))
      continue;
    for (const match of file.code.matchAll(/\b(\w+(?:BytesMax|_BYTES_MAX))\s*[:=]\s*[1-9]/g)) {
      const [, name = ""] = match;
      const known = first.get(name);
      if (known === undefined) first.set(name, file.path);
      else if (known !== file.path) {
        const message = `${name} repeats a size of ${known}: import it, or give it another name`;
        found.push({ path: file.path, line: lineAt(file.text, match.index), message });
      }
    }
  }
  return found;
}
