// @group interop
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";

it.each([
  {
    name: "node-cron",
    says: /^(?:process \d cleans .*\n){2}kill -9 .*\n(?:process \d cleans .*\n){3}5 times, 5 runs\n$/,
  },
  { name: "any-scheduler", says: /^(?:process \d writes the report\n){3}3 times, 3 runs\n$/ },
  { name: "fastify-redlock", says: /^(?:10 transfers\n){2}balances: 100 and 100\n$/ },
])(
  "examples/$name prints the expected output from several processes",
  ({ name, says }) => {
    const folder = mkdtempSync(join(tmpdir(), `${name}-`));
    try {
      const program = join(import.meta.dirname, name, "main.mjs");
      const { status, stdout, stderr } = spawnSync(
        process.execPath,
        [program, join(folder, "data")],
        {
          encoding: "utf8",
          timeout: 150_000,
        },
      );
      expect({ status, stdout, stderr }).toMatchObject({
        status: 0,
        stdout: expect.stringMatching(says),
      });
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  },
  160_000,
);

it("examples/nestjs installs, compiles and counts how often it has been started", () => {
  // As deep inside the checkout as the example, which links to it.
  const checkout = join(import.meta.dirname, "..");
  mkdirSync(join(checkout, ".tmp"), { recursive: true });
  const folder = mkdtempSync(join(checkout, ".tmp", "nestjs-"));
  const run = (command: string, ...args: string[]): string =>
    execFileSync(command, args, { cwd: folder, encoding: "utf8", timeout: 240_000 });
  try {
    for (const name of ["package.json", "tsconfig.json", "main.ts"]) {
      cpSync(join(import.meta.dirname, "nestjs", name), join(folder, name));
    }
    run("npm", "install", "--no-audit", "--no-fund", "--prefer-offline", "--loglevel=error");
    run(process.execPath, join(checkout, "node_modules/typescript/bin/tsc"));
    const start = () => run(process.execPath, "dist/main.js", "data");
    expect([start(), start()]).toEqual(["start number 1\n", "start number 2\n"]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}, 300_000);
