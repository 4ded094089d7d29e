import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { compileFolder } from "../../readme/compile-folder.ts";
import type { Release } from "./releases.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");
const vitest = join(root, "node_modules/vitest/vitest.mjs");
const timeoutMs = 300_000;

/**
 * A bare vitest config. The repository's own would resolve packages to their sources. Node.js loads the
 * built workspaces itself, as it would if they were installed.
 */
const settings = `export default {
  test: {
    include: ["examples/**/*.test.ts"],
    pool: "forks",
    server: { deps: { external: [/\\.cjs$/, /\\/packages\\/[^/]+\\/lib\\/.*\\.js$/] } },
    testTimeout: 120_000,
    expect: { poll: { timeout: 15_000 } },
  },
};
`;

/**
 * `examples/next` has no released test, and the one in `tools/checks/packages` installs Next.js, which takes
 * minutes. This test calls the two functions that Next.js would call.
 */
const nextTest = `import { join } from "node:path";
import { expect, it } from "vitest";

it("examples/next counts visits", async () => {
  process.env.NEXT_RUNTIME = "nodejs";
  process.env.DATA_DIR = join(import.meta.dirname, "data");
  await (await import("./instrumentation.js")).register();
  const { POST } = await import("./app/visits/route.js");
  expect(await (await POST()).json()).toEqual({ visits: 1 });
  expect(await (await POST()).json()).toEqual({ visits: 2 });
});
`;

/** Like `nextTest`. */
const svelteKitTest = `import { join } from "node:path";
import { expect, it } from "vitest";

it("examples/sveltekit ships an order", async () => {
  process.env.DATA_DIR = join(import.meta.dirname, "data");
  await import("./src/hooks.server.js");
  const { GET, POST } = await import("./src/routes/orders/+server.js");
  const request = new Request("http://localhost/orders", { method: "POST", body: "book" });
  const { id } = await (await POST({ request })).json();
  const response = await GET({ request: new Request("http://localhost/orders?id=" + id) });
  expect(await response.json()).toEqual({ result: "shipped book" });
});
`;

/** `examples/web-app` stores this field in its sessions, and declares it only since 0.5.0. */
const sessionTypes = `import "express-session";

declare module "express-session" {
  interface SessionData {
    views: number;
  }
}
`;

/** The parts of unrecorded helpers that the test of `examples/bank` uses, by path. */
const bankHelpers = {
  "packages/d-engine/test/engine-in.ts": `import { mkdtempSync } from "node:fs";
import { join } from "node:path";

export const temporaryDirectory = (): string => mkdtempSync(join(import.meta.dirname, "data-"));
`,
  "packages/server/test/access/node-with-users.ts": `import { freePort } from "../free-port.js";

export const freeAddress = async (): Promise<string> => "127.0.0.1:" + (await freePort());
`,
};

/** Replaces the helpers with which the CI of 0.4.0 and 0.5.0 left out slow tests. */
const selectionHelpers = {
  "tools/checks/sample.ts":
    "export const sample = <T>(all: readonly T[], _oneIn?: number) => all;\n",
  "tools/checks/release-only.ts": "export const skipUntilRelease = (_skip: unknown) => {};\n",
};

/** Examples that are only type-checked, because their tests need a database and are not recorded. */
export const ONLY_TYPE_CHECKED: readonly string[] = ["bullmq-from-redis", "postgres-outbox"];

/** The examples of a release with their tests and support files, by path. */
export function exampleFiles({ files }: Release): Map<string, string> {
  const found = new Map([...files].filter(([path]) => !path.endsWith(".md")));
  if (found.has("examples/next/package.json")) found.set("examples/next/next.test.ts", nextTest);
  if (found.has("examples/sveltekit/package.json"))
    found.set("examples/sveltekit/sveltekit.test.ts", svelteKitTest);
  if (found.has("examples/bank.test.ts")) {
    for (const [path, text] of Object.entries(bankHelpers)) found.set(path, text);
  }
  const freePort = "packages/server/test/free-port.ts";
  // Since 0.4.0, the examples take this helper from the harness, so it is not recorded.
  if (!found.has(freePort)) found.set(freePort, 'export { freePort } from "@d-engine/harness";\n');
  for (const [path, text] of Object.entries(selectionHelpers)) found.set(path, text);
  return found.set("vitest.config.mjs", settings);
}

/**
 * Type-checks these examples in one run, in the empty `folder`. Leaves out examples that have their own
 * tsconfig.json, which their tests compile, and the configuration of frameworks.
 *
 * @returns the compiler's errors
 */
export function compileExamples(
  examples: readonly { readonly release: Release; readonly name: string }[],
  folder: string,
): string[] {
  // With a manifest, "d-engine" is the workspace, whose types are those of `@d-engine/*`.
  const manifest = JSON.stringify({ type: "module" });
  writeFiles(folder, [
    ["package.json", manifest],
    ["session-data.d.ts", sessionTypes],
  ]);
  for (const { release, name } of examples) {
    if (release.files.has(`examples/${name}/tsconfig.json`)) continue;
    const own = [...release.files].filter(
      ([path]) => path.startsWith(`examples/${name}/`) && !path.includes(".config."),
    );
    writeFiles(join(folder, release.name), own);
  }
  // The examples for frameworks import without file extensions.
  const resolution = { module: "preserve", moduleResolution: "bundler" };
  const strictness = { allowJs: true, checkJs: true, noImplicitAny: true };
  const output = { noEmit: true, allowImportingTsExtensions: true };
  return compileFolder(folder, { ...resolution, ...strictness, ...output });
}

function writeFiles(folder: string, files: Iterable<readonly [string, string]>): void {
  for (const [path, text] of files) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}

/**
 * Runs a release's tests for one of its examples, in the empty `folder`.
 *
 * @returns the failures, if any
 */
export async function runExample(
  release: Release,
  name: string,
  folder: string,
): Promise<string[]> {
  writeFiles(folder, exampleFiles(release));
  // The tests look for the compiler here.
  const compiler = join("node_modules", "typescript");
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(join(root, compiler), join(folder, compiler), "junction");
  const tests = [...exampleFiles(release)].filter(([path]) => path.endsWith(".test.ts"));
  const own = tests.filter(([path]) => path.startsWith(`examples/${name}/`));
  // In shared test files, titles start with the example's name, quoted if interpolated.
  const shared = tests.filter(
    ([path, text]) => path.split("/").length === 2 && text.includes(name),
  );
  const which =
    own.length > 0
      ? own.map(([path]) => path)
      : [...shared.map(([path]) => path), "--testNamePattern", `^examples/'?${name}'? `];
  const report = join(folder, `${name}.json`);
  const args = ["run", "--root", folder, "--reporter=json", `--outputFile=${report}`, ...which];
  const said = await runNode([vitest, ...args], folder);
  if (!existsSync(report)) return [said];
  const { testResults } = JSON.parse(readFileSync(report, "utf8")) as Report;
  const ran = testResults
    .flatMap(({ assertionResults }) => assertionResults)
    .filter(({ status }) => status === "passed" || status === "failed");
  if (ran.length === 0) return [`no test of examples/${name} was run\n${said}`];
  return ran.flatMap(({ fullName, failureMessages }) =>
    failureMessages.map((message) => `${fullName}: ${message}`),
  );
}

interface Report {
  readonly testResults: readonly {
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly failureMessages: readonly string[];
    }[];
  }[];
}

/** Runs Node.js and resolves with its output, even if it fails. */
function runNode(args: readonly string[], cwd: string): Promise<string> {
  // The nested vitest must not inherit this worker's variables.
  const env = Object.entries(process.env).filter(([name]) => !/^(?:VITEST|NODE_ENV)/.test(name));
  const options = { cwd, env: Object.fromEntries(env), timeout: timeoutMs };
  return new Promise((resolve) => {
    execFile(process.execPath, args, options, (_, stdout, stderr) => resolve(stdout + stderr));
  });
}
