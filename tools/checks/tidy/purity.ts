import { isProduct, matches, type SourceFile, type Violation } from "./source.ts";

const pureFolders = /^src\/(?:base|raft|wire\/codec|store\/kv|member\/node)\//;
/** Shared by the folders that do I/O, which have no other dependency in common. */
export const realTimeFile = "src/base/timing/real-time.ts";

/** The globals that read a clock, draw a random number, or reach the machine and its locale. */
const impure =
  /\b(?:Date|performance|setTimeout|setInterval|setImmediate|queueMicrotask|process|realTime|globalThis|Intl|localeCompare|toLocale\w*|getRandomValues|randomUUID)\b|\b(?:Math\.random|Temporal\.Now)\b|(?<![.#\w])(?:eval\(|fetch\(|console\.)/g;

/** The imports from Node.js that only compute. */
const computing =
  /^import (?:type \{[^}]*|\{(?:\s*(?:type \w+|Buffer|isUtf8|crc32|createHash|hash|timingSafeEqual|inspect|isDeepStrictEqual),?)+\s*)\} from /;

/** Finds clocks, randomness and I/O in the code that must be deterministic. */
export function findImpurity(file: SourceFile): Violation[] {
  const { path, text } = file;
  if (!isProduct(path) || !pureFolders.test(path) || path === realTimeFile) return [];
  const statementOf = (specifier: string) =>
    text.slice(text.lastIndexOf("import", text.indexOf(`"${specifier}"`)));
  const platform = file.imports
    .filter(({ specifier }) => /^node:|^@grpc\//.test(specifier))
    .filter(({ specifier }) => !computing.test(statementOf(specifier)))
    .map(({ specifier, line }) => ({
      path,
      line,
      message: `imports ${specifier} for more than computing, which deterministic code may not`,
    }));
  const advice = (name: string) => `uses ${name}: inject time, randomness and I/O instead`;
  return [...platform, ...matches(file, "code", impure, advice)];
}
