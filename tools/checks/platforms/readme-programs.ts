import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExpectStatic } from "vitest";
import { blocksOf } from "../readme/blocks.ts";
import { openingPrograms } from "../readme/pages.ts";
import { readText } from "../tidy/checkout.ts";

const blocks = blocksOf("README.md", readText("README.md"));
export const installation = blocks.find(({ language }) => language === "sh")!.code;

export interface Program {
  readonly output: string;
  readonly ended: Promise<unknown>;
  readonly child: { kill(signal: NodeJS.Signals): unknown };
}

/** Installs the built package into a project, without a package manager. */
export function copyPackageTo(project: string): void {
  const root = join(import.meta.dirname, "..", "..", "..");
  for (const name of ["package.json", "lib"]) {
    cpSync(join(root, name), join(project, "node_modules/d-engine", name), { recursive: true });
  }
  writeFileSync(join(project, "package.json"), '{ "dependencies": { "d-engine": "*" } }');
}

/** Ignores the layout of printed objects, which differs in Bun. */
const wordsOf = (text: string) => text.trim().split(/[\s,]+/);

/** Runs the README's takeover and the guides' first programs in a project that has d-engine. */
export async function expectReadmeToWork(
  expect: ExpectStatic,
  project: string,
  start: (file: string) => Program,
) {
  const mailer = blocks.find(({ code }) => code.includes("runAsLeader"));
  writeFileSync(join(project, "app.mjs"), mailer!.code);
  const both = [start("app.mjs"), start("app.mjs")];
  const patience = { timeout: 60_000 };
  const isWorking = ({ output }: Program) => output.includes("sends the mail");
  try {
    await expect
      .poll(() => both.map(({ output }) => output).join(""), patience)
      .toMatch(/(mail\n.*){3}/s);
    expect(both.filter(isWorking)).toHaveLength(1);
    const waiting = both.find((each) => !isWorking(each))!;
    both.find(isWorking)!.child.kill("SIGKILL");
    // A guest whose calls hang would take over only after they time out, in a minute.
    await expect
      .poll(() => waiting.output, { timeout: 30_000 })
      .toMatch(/^process \d+ sends the mail/);
  } finally {
    for (const { child } of both) child.kill("SIGKILL");
    await Promise.all(both.map(({ ended }) => ended));
  }
  for (const { code, prints } of openingPrograms()) {
    writeFileSync(join(project, "example.mjs"), code);
    const example = start("example.mjs");
    const exitCode = await example.ended;
    // Bun prints source lines before an error, which would fill CI's summary of the failure.
    expect(exitCode, example.output.replace(/^\d+ \|.*\n/gm, "")).toBe(0);
    expect(wordsOf(example.output)).toEqual(wordsOf(prints!));
  }
}
