import { matches, type SourceFile, type Violation } from "./source.ts";

/**
 * Sources of nondeterminism. The pure packages' compiler settings hide most of them; this covers
 * the language's built-ins and ways to bypass those settings.
 */
const impure =
  /\b(?:Date|performance|setTimeout|setInterval|setImmediate|queueMicrotask|process|Intl|globalThis|localeCompare|toLocale\w*)\b|\brealTime\.|\bMath\.random\b|\beval\(|\bdeclare\s+(?:const|let|var|function|class|global)\b/g;

/** `node` may use byte buffers and platform types, but must take time from an injected clock. */
const impureInNode =
  /\b(?:Date|performance|setTimeout|setInterval|setImmediate|queueMicrotask|process|realTime)\b|\bMath\.random\b/g;

const purePackages = /^packages\/(?:core|codec|kv)\/src\//;
/** Shared by the packages that do I/O, which have no other dependency in common. */
export const realTimeFile = "src/base/timing/real-time.ts";

const node = /^packages\/node\/src\//;

/**
 * Checks that `core`, `codec` and `kv` are pure, and that `node` does I/O only through interfaces.
 */
export function findImpurity(file: SourceFile): Violation[] {
  if (/\.test\.ts$|\/testing\//.test(file.path)) return []; // test code may be impure
  if (file.path === realTimeFile) return [];
  const isNode = node.test(file.path);
  if (!isNode && !purePackages.test(file.path)) return [];
  const platform = file.imports
    .filter(({ specifier }) => /^node:|^@grpc\//.test(specifier))
    .map(({ specifier, line }) => ({
      path: file.path,
      line,
      message: `imports ${specifier}, which deterministic code may not`,
    }));
  const found = matches(
    file,
    "code",
    isNode ? impureInNode : impure,
    (name) => `uses ${name}: inject time, randomness and platform APIs instead`,
  );
  return [...platform, ...found];
}
