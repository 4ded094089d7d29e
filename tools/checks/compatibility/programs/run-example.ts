import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Release } from "./releases.js";

const root = join(import.meta.dirname, "..", "..", "..", "..");
const vitest = join(root, "node_modules/vitest/vitest.mjs");
const timeoutMs = 300_000;

/** A bare vitest config. The repository's own would resolve packages to their sources. */
const settings = `export default {
  test: {
    include: ["examples/**/*.test.ts"],
    pool: "forks",
    server: { deps: { external: [/\\.cjs$/] } },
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
import { POST } from "./app/visits/route.js";
import { register } from "./instrumentation.js";

it("examples/next counts visits", async () => {
  process.env.NEXT_RUNTIME = "nodejs";
  process.env.DATA_DIR = join(import.meta.dirname, "data");
  await register();
  expect(await (await POST()).json()).toEqual({ visits: 1 });
  expect(await (await POST()).json()).toEqual({ visits: 2 });
});
`;

/** `examples/web-app` stores this field in its sessions; in the checkout a test of the adapters declares it. */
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

/** Replaces the helpers with which CI leaves out slow tests. A released example always runs. */
const selectionHelpers = {
  "tools/checks/sample.ts":
    "export const sample = <T>(all: readonly T[], _oneIn?: number) => all;\n",
  "tools/checks/release-only.ts": "export const skipUntilRelease = (_skip: unknown) => {};\n",
};

/** Examples that are only type-checked, because their tests need Redis and are not recorded. */
export const ONLY_TYPE_CHECKED: readonly string[] = ["bullmq-from-redis"];

/** The examples of a release with their tests and support files, by path. */
function exampleFiles({ files }: Release): Map<string, string> {
  const found = new Map([...files].filter(([path]) => !path.endsWith(".md")));
  if (found.has("examples/next/package.json")) found.set("examples/next/next.test.ts", nextTest);
  if (found.has("examples/web-app/app.mjs")) found.set("session-data.d.ts", sessionTypes);
  if (found.has("examples/bank.test.ts")) {
    for (const [path, text] of Object.entries(bankHelpers)) found.set(path, text);
  }
  const freePort = "packages/server/test/free-port.ts";
  // Since 0.4.0, the examples take this helper from the harness, so it is not recorded.
  if (!found.has(freePort)) found.set(freePort, 'export { freePort } from "@d-engine/harness";\n');
  for (const [path, text] of Object.entries(selectionHelpers)) found.set(path, text);
  return found.set("vitest.config.mjs", settings);
}

/** Like `exampleFiles`, minus examples that have their own tsconfig.json, which their tests compile. */
export function typeCheckedFiles(release: Release): [string, string][] {
  const isOwnProject = (path: string): boolean =>
    release.files.has(`${path.split("/", 2).join("/")}/tsconfig.json`);
  return [...exampleFiles(release)].filter(([path]) => !isOwnProject(path));
}

/** Lays out a release's examples in `folder`, with the compiler where their tests look for it. */
export function writeExamples(release: Release, folder: string): void {
  for (const [path, text] of exampleFiles(release)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  const compiler = join("node_modules", "typescript");
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(join(root, compiler), join(folder, compiler), "junction");
}

/**
 * Runs a release's tests for one of its examples.
 *
 * @param folder prepared by `writeExamples`
 * @returns the failures, if any
 */
export async function runExample(
  release: Release,
  name: string,
  folder: string,
): Promise<string[]> {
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
