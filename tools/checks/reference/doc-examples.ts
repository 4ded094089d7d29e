/** Type-checks the `@example` blocks that users see in their editors: those of the packed types. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compileFolder } from "../readme/compile-folder.ts";
import { listPaths, readText } from "../tidy/checkout.ts";
import { GIVEN, NESTJS } from "./given.ts";

const root = join(import.meta.dirname, "..", "..", "..");

const commentPattern = /\/\*\*(.*?)\*\/(?:\s*declare (?:class|function) (\w+))?/gs;

/** Internals that the packed types carry along. Their examples use names that users cannot import. */
const internals: ReadonlySet<string | undefined> = new Set([
  "declareCall",
  "declareOptions",
  "KvStateMachine",
  "RaftNode",
  "userText",
]);

/** A doc comment, without its asterisks. */
export interface DocComment {
  /** The file under `lib` and the line, such as `jobs.d.cts:12`. */
  readonly position: string;
  readonly text: string;
  /** The name of the class or function that the comment describes, if it is one. */
  readonly subject?: string | undefined;
}

/** Reads the doc comments of the packed types. */
export function readDocComments(): DocComment[] {
  const lib = join(root, "lib");
  const files = readdirSync(lib, { recursive: true, encoding: "utf8" });
  return files
    .filter((file) => file.endsWith(".d.cts"))
    .flatMap((file) => {
      const types = readFileSync(join(lib, file), "utf8");
      return [...types.matchAll(commentPattern)].map(({ 1: body = "", 2: subject, index }) => ({
        subject,
        position: `${file}:${types.slice(0, index).split("\n").length}`,
        text: body.replace(/^ *\* ?/gm, ""),
      }));
    });
}

/** Returns the code of a comment's examples. An example ends at the next tag, but not at a decorator. */
export function examplesOf({ text }: DocComment): string[] {
  return text
    .split(/^ ?(?=@[a-z])/m)
    .filter((part) => part.startsWith("@example"))
    .map((part) => part.slice("@example".length).trim());
}

/**
 * Compiles each example as a module of its own. An example need not import d-engine's exports, and
 * may use the names of `given.ts`.
 *
 * @param reference the pages of the API reference, which list the exports
 * @returns the compiler's errors, with the position of each example in its file name
 */
export function checkExamples(
  comments: readonly DocComment[],
  reference = listPaths("docs/api").map(readText),
): string[] {
  mkdirSync(join(root, ".tmp"), { recursive: true });
  // Inside the checkout, the compiler finds the types of other libraries.
  const folder = mkdtempSync(join(root, ".tmp", "doc-examples-"));
  const specifiers = specifiersByName(reference);
  try {
    for (const comment of comments.filter(({ subject }) => !internals.has(subject))) {
      for (const [at, code] of examplesOf(comment).entries()) {
        const file = `${comment.position.replace(/[/\\:]/g, "-")}-${at + 1}.mts`;
        writeFileSync(join(folder, file), `${importsFor(code, specifiers)}${code}\n`);
      }
    }
    // The compiler would not check a `.d.ts` file, and a mistake in it would make a name `any`.
    writeFileSync(join(folder, "given.mts"), `declare global {${GIVEN}}\n`);
    writeFileSync(join(folder, "nestjs.d.ts"), NESTJS);
    return compileFolder(folder, {
      ...{ noEmit: true, noImplicitAny: true, noUnusedLocals: false, noUnusedParameters: false },
      // Lets one kind of import serve for values and types.
      ...{ verbatimModuleSyntax: false, isolatedModules: false },
    });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Maps each name of the reference to its entry point. An adapter's name yields to the others. */
function specifiersByName(reference: readonly string[]): Map<string, string> {
  const isAdapter = ([, specifier = ""]: string[]) => Number(specifier.includes("/adapters/"));
  const rows = [...reference.join("").matchAll(/^- \*\*`(d-engine.*?)`:\*\*(.*)/gm)];
  return new Map(
    rows
      .sort((one, other) => isAdapter(other) - isAdapter(one))
      .flatMap(([, specifier = "", row = ""]) =>
        [...row.matchAll(/\[`(\w+)`\]/g)].map(([, name = ""]) => [name, specifier] as const),
      ),
  );
}

/** Imports the exports that an example uses, and that neither it nor `GIVEN` declares, without adding a line. */
function importsFor(code: string, specifiers: ReadonlyMap<string, string>): string {
  const declarations =
    `${code}${GIVEN}`.match(/\b(?:const|using|class) \w+|^import .* from/gm) ?? [];
  const declared = new Set(declarations.join(" ").match(/\w+/g));
  return [...new Set(code.match(/\w+/g))]
    .filter((name) => specifiers.has(name) && !declared.has(name))
    .map((name) => `import { ${name} } from "${specifiers.get(name)}"; `)
    .join("");
}
