// @group processes
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { CHECKOUT } from "./command.mjs";
import { selectLines, UNIT_PROJECT } from "./selection.mjs";

const limit = "src/demo/limit.ts";
const committed = `export function isEmpty(count: number): boolean {
  return count === 0 ? true : count < 0;
}
`;
const added = `export function limit(count: number): number {
  if (count > 9) return 9;
  if (count < 0) throw count;
  return count;
}
`;

/** A repository with one folder, whose function `limit` is not committed yet. */
function demo(testBody = "expect([limit(1), limit(10)]).toEqual([1, 9]);") {
  const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "test-gaps-")));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const [root, scratch] = [join(folder, "demo"), join(folder, "tmp")];
  const write = (path: string, text: string) => {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    fs.writeFileSync(join(root, path), text);
  };
  const settings = ["-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgSign=false"];
  const git = (...args: string[]) =>
    execFileSync("git", [...settings, ...args], { cwd: root, encoding: "utf8", stdio: "pipe" });
  const commit = () => [git("add", "."), git("commit", "-m", "a change")];
  write(".gitignore", "node_modules");
  write("package.json", '{ "type": "module" }');
  write(
    "vitest.config.ts",
    `export default ({ mode }) => {
      const external = mode === "coverage" ? [] : [/\\/src\\/.*(?<!\\.test)\\.ts$/];
      return { test: { projects: [{ test: { name: "${UNIT_PROJECT}", server: { deps: { external } } } }] } };
    };`,
  );
  write(limit, committed);
  write(
    "src/demo/limit.test.ts",
    `import { expect, it } from "vitest";
    import { limit } from "./limit.ts";
    it("limits", async () => { ${testBody} });`,
  );
  fs.mkdirSync(scratch);
  fs.mkdirSync(join(root, "node_modules"));
  fs.symlinkSync(join(CHECKOUT, "node_modules/vitest"), join(root, "node_modules/vitest"));
  git("init");
  commit();
  write(limit, committed + added);

  /** Runs a command, and checks that it leaves no trace. */
  function start(name: string, ...args: string[]) {
    const stateOf = () => [git("status", "--short"), git("diff"), fs.readdirSync(scratch)];
    const before = stateOf();
    // The first run downloads tools with npm, which keeps its compile cache in TMPDIR by default.
    const folders = { TMPDIR: scratch, NODE_COMPILE_CACHE: join(folder, "compile-cache") };
    const env = { PATH: process.env.PATH, HOME: process.env.HOME, ...folders };
    const npmSettings = Object.entries(process.env).filter(([key]) =>
      /^npm_config_|proxy$/i.test(key),
    );
    const child = spawn(
      process.execPath,
      [join(import.meta.dirname, `${name}-main.mjs`), ...args],
      {
        cwd: root,
        env: { ...Object.fromEntries(npmSettings), ...env },
      },
    );
    onTestFinished(() => void child.kill());
    const output = { stdout: "", stderr: "" };
    for (const stream of ["stdout", "stderr"] as const)
      child[stream].on("data", (text) => (output[stream] += text));
    const ended = once(child, "close").then(([code]) => {
      expect(stateOf()).toEqual(before);
      return { code, ...output };
    });
    return { child, ended };
  }
  return { root, folder, write, git, commit, start };
}

describe("the selected lines", () => {
  it("are the changes since the merge base, with untracked files and without tests", () => {
    const { root, write, git, commit } = demo();
    const selected = (base?: string) => Object.fromEntries(selectLines(root, [], base));
    git("branch", "upstream");
    commit();
    expect(selected()).toEqual({});
    git("branch", "--set-upstream-to=upstream");
    write(limit, `++ src/demo/other.ts\n${committed.replace("}\n", "")}${added}`);
    for (const name of ["new.ts", "new.test.ts", "testing/bed.ts"]) write(`src/demo/${name}`, "");
    const whole = { "src/demo/new.ts": [[1, Infinity]] };
    expect(selected("HEAD")).toEqual({ [limit]: [[1, 1]], ...whole });
    expect(selected()[limit].flat()).toEqual([1, 1, 4, 7]);
  });

  it("are those of the given paths, which must exist", () => {
    const { root } = demo();
    const selected = (...paths: string[]) =>
      selectLines(
        root,
        paths.map((path) => join(root, path)),
        undefined,
      ).get(limit);
    expect(selected("src/", `${limit}:2`, `${limit}:4-6`).flat()).toEqual([
      1,
      Infinity,
      2,
      2,
      4,
      6,
    ]);
    expect(() => selected("src/dem")).toThrow("has no product code");
    expect(() => selected(`${limit}:6-4`)).toThrow("is not a range");
  });
});

describe("untested", { timeout: 300_000 }, () => {
  it("lists the untaken branches of the change, and the coverage of its folder", async () => {
    const { code, stdout } = await demo().start("untested").ended;
    expect([code, ...stdout.split("\n")]).toEqual([
      1,
      `${limit}:6: never true: if (count < 0) throw count;`,
      `1 not reached by the "${UNIT_PROJECT}" tests.`,
      expect.stringContaining("Branch coverage"),
      expect.stringMatching(/src\/demo +50.0% \(3 of 6 branches\)/),
      "",
    ]);
  });

  it("fails if a test does", async () => {
    const { code, stderr } = await demo("expect.unreachable()").start("untested", "--summary")
      .ended;
    expect([code, stderr]).toEqual([2, expect.stringContaining("Tests failed")]);
  });
});

describe("mutants", { timeout: 300_000 }, () => {
  it("lists the survivors", async () => {
    const { code, stdout } = await demo().start("mutants", `${limit}:5`).ended;
    expect([code, ...stdout.split("\n")]).toEqual([
      1,
      `${limit}:5: survived: count > 9  →  count >= 9`,
      "4 of 4 mutants: 3 killed, 1 survived.",
      "",
    ]);
  });

  it("says what it has not reached after Ctrl-C, and ends the tests", async () => {
    const { folder, start } = demo(`if (limit(1) === 1) return;
      const fs = await import("node:fs");
      fs.writeFileSync(process.cwd() + "/../../../hangs", String(process.pid));
      await new Promise(() => undefined);`);
    const { child, ended } = start("mutants", `${limit}:5`);
    const marker = join(folder, "hangs");
    const pidOf = () => (fs.existsSync(marker) ? Number(fs.readFileSync(marker, "utf8")) : 0);
    await expect.poll(pidOf, { timeout: 280_000 }).toBeGreaterThan(0);
    child.kill("SIGINT");
    const { code, stdout } = await ended;
    expect([code, stdout]).toEqual([130, expect.stringMatching(/INCOMPLETE: \d mutants .*:5-5/)]);
    const stateOf = () => spawnSync("ps", ["-o", "stat=", "-p", `${pidOf()}`]).stdout.toString();
    await expect.poll(stateOf).toMatch(/^(?:Z|$)/);
  });

  it("does not look complete if its time ends first", async () => {
    const { code, stdout } = await demo().start("mutants", "--minutes", "0.001").ended;
    expect([code, stdout]).toEqual([3, expect.stringContaining("INCOMPLETE: no mutant")]);
  });
});
