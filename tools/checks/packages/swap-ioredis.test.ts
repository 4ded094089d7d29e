// @group interop
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { ROOT } from "../../harness/index.ts";
import { readText } from "../tidy/checkout.ts";
import { runTool } from "./run-tool.ts";
import { userEnvironment } from "./user-environment.ts";
import { userTool } from "./user-tools.ts";

const blocks = [...readText("docs/move-off-redis.md").matchAll(/^```.+?\n(.*?)^```$/gms)];
const fromGuide = (part: string) => blocks.find(([, code]) => code!.includes(part))![1]!;

/** A dependency that imports ioredis in every usual way. */
const dependency = {
  "package/package.json": JSON.stringify({
    name: "counts",
    version: "1.0.0",
    dependencies: { ioredis: "^5.0.0" },
  }),
  "package/required.cjs": `const ioredis = require("ioredis");
    exports.required = [ioredis, ioredis.default, ioredis.Redis];`,
  "package/imported.mjs": `import Default, { Cluster, Redis, ReplyError } from "ioredis";
    export const imported = [Default, Redis];`,
};
const main = `import { imported } from "counts/imported.mjs";
  import { required } from "counts/required.cjs";
  import { closeEngine, Redis } from "./engine.cjs";
  for (const Class of [...required, ...imported])
    console.log(Class === Redis && (await new Class().incr("visits")));
  await closeEngine();`;

it.each(["npm", "pnpm"])(
  "swaps ioredis inside a dependency with %s, as the guide says",
  async (manager) => {
    const folder = mkdtempSync(join(tmpdir(), "swap-ioredis-"));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const manifest = JSON.parse(fromGuide('"overrides"'));
    manifest.dependencies.counts = "file:../counts.tgz";
    const files = {
      ...dependency,
      "app/package.json": JSON.stringify(manifest),
      "app/pnpm-workspace.yaml": fromGuide("link:"),
      "app/engine.cjs": fromGuide("SharedEngine.start"),
      "app/swapped-ioredis/package.json": fromGuide('"main"'),
      "app/swapped-ioredis/index.cjs": fromGuide("module.exports"),
      "app/main.mjs": main,
    };
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text);
    }
    await runTool("tar", ["-czf", "counts.tgz", "package"], { cwd: folder });
    // Other tests install the packed file, which takes seconds.
    mkdirSync(join(folder, "node_modules"));
    symlinkSync(ROOT, join(folder, "node_modules", "d-engine"));
    const options = { cwd: join(folder, "app"), env: { ...userEnvironment(), DATA_DIR: "data" } };
    const command = manager === "npm" ? "npm" : await userTool("pnpm");
    await runTool(command, ["install", "--offline"], options);
    expect(await runTool(process.execPath, ["main.mjs"], options)).toBe("1\n2\n3\n4\n5\n");
  },
  600_000,
);
