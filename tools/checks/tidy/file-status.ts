import { isProduct, lineAt, matches, type SourceFile, type Violation } from "./source.ts";

const wrapper = "src/platform/threads/files-sync.ts";
const advice = "can break the application's imports under pnpm: use files or filesSync";

/** The asynchronous calls that leave their `stat` where the synchronous ones do. */
const unsafeImports = [
  /\b(l?stat|rm|cp)\b(?=[\w\s,]*\} from "node:fs")/g,
  /\b(rm|cp)\b(?=[\w\s,]*\} from "node:fs\/promises")/g,
];

/** Finds file calls that may leave a socket as the thread's last `stat`. The wrapper says why. */
export function findUnsafeStats(file: SourceFile): Violation[] {
  const { path, text, code } = file;
  if (!isProduct(path) || path === wrapper) return [];
  const imports = unsafeImports
    .flatMap((pattern) => [...text.matchAll(pattern)])
    .filter(({ index }) => code[index] !== " ")
    .map(({ 0: name, index }) => ({
      path,
      line: lineAt(text, index),
      message: `${name} ${advice}`,
    }));
  return [
    ...imports,
    ...matches(file, "code", /\b(?:l?stat|rm|cp)Sync\b/g, (name) => `${name} ${advice}`),
  ];
}
