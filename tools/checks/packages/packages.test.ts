import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { freePort, NodeProcess } from "../../harness/index.ts";
import { type Block, blocksOf } from "../readme/blocks.ts";
import { readText } from "../tidy/checkout.ts";
import { NODE_MAJORS, nodeBinary } from "./node-binary.mjs";
import { type PackedPackage, packPackages, publicManifests } from "./pack-packages.ts";
import { PackageRegistry } from "./package-registry.ts";
import { runTool } from "./run-tool.ts";
import { UserProject } from "./user-project.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const timeoutMs = 600_000; // the machine may be busy

let folder: string;
let packages: PackedPackage[];
let registry: PackageRegistry;
let project: UserProject;
/** The test node's address, substituted for the one shown in the examples. */
let address: string;

/** The examples in the packages' READMEs, which users try right after installing. */
const examples = ["d-engine", "client", "coordination", "testing"].flatMap((name) => {
  const page = `packages/${name}/README.md`;
  return blocksOf(page, readText(page)).filter(({ mark }) => mark === "run");
});
const fileOf = ({ page, line }: Block) => `${page.split("/")[1]}-${line}`;

/** A wildcard in an `exports` path matches a folder name. */
function isAmong(files: readonly string[], path: string): boolean {
  const [before = "", after] = path.split("*");
  if (after === undefined) return files.includes(path);
  return files.some((file) => file.startsWith(before) && file.endsWith(after));
}

// The workspaces are not published, but programs that were written for a clone can pack them.
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "packages-"));
  address = `127.0.0.1:${await freePort()}`;
  packages = await packPackages(root, join(folder, "archives"));
  registry = await PackageRegistry.serve(packages);
  project = new UserProject({ folder: join(folder, "project"), packages, registry });
  const ours = ["d-engine", "@d-engine/client", "@d-engine/coordination", "@d-engine/testing"];
  await project.install(...ours, "@types/node@20");
  for (const example of examples.filter(({ language }) => language === "ts")) {
    const code = example.code.replaceAll("127.0.0.1:9081", address);
    project.write(`${fileOf(example)}.ts`, code);
  }
}, timeoutMs);

afterAll(async () => {
  await registry?.[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

describe("the package archives", () => {
  it("contain their entry points, a README and the license, and no tests", () => {
    const problems = packages.flatMap(({ manifest: { name, ...manifest }, files }) => {
      const { exports = {}, bin = {} } = manifest;
      const targets = [...Object.values(exports).flatMap(Object.values), ...Object.values(bin)];
      const wanted = ["README.md", "LICENSE", ...targets.map((path) => path.replace(/^\.\//, ""))];
      const missing = wanted.filter((path) => !isAmong(files, path));
      const unwanted = files.filter((path) => /\.test\.|\/test\/|tsbuildinfo|tsconfig/.test(path));
      return [
        ...missing.map((path) => `${name} lacks ${path}`),
        ...unwanted.map((path) => `${name} contains ${path}`),
      ];
    });
    expect(problems).toEqual([]);
  });

  it("pin each other to the exact same version", () => {
    const manifests = publicManifests(root);
    const versions = new Map(manifests.map((manifest) => [manifest.name, manifest.version]));
    expect(new Set(versions.values()).size).toBe(1);
    for (const manifest of manifests) {
      for (const [name, range] of Object.entries(manifest.dependencies ?? {})) {
        if (versions.has(name))
          expect(range, `${manifest.name} on ${name}`).toBe(versions.get(name));
      }
    }
  });
});

describe("an installation", () => {
  it(
    "pulls in no server code when only the client is installed",
    async () => {
      const alone = new UserProject({ folder: join(folder, "client"), packages, registry });
      await alone.install("@d-engine/client");
      const ours = alone.installed().filter((name) => name.includes("d-engine"));
      expect(ours).toEqual(
        ["client", "codec", "core", "platform", "proto", "rpc"].map((name) => `@d-engine/${name}`),
      );
    },
    timeoutMs,
  );

  it.each([
    { moduleResolution: "nodenext", typescript: "node_modules" },
    { moduleResolution: "bundler", typescript: "node_modules" },
    // typedoc's TypeScript 5
    { moduleResolution: "node16", typescript: "tools/build/api-docs/node_modules" },
  ])(
    "type-checks with moduleResolution $moduleResolution and the TypeScript version in $typescript",
    async ({ moduleResolution, typescript }) => {
      const compilerOptions = {
        target: "es2022",
        module: moduleResolution === "bundler" ? "esnext" : moduleResolution,
        moduleResolution,
        strict: true,
        skipLibCheck: false,
        types: ["node"],
        noEmit: moduleResolution !== "nodenext",
        outDir: "out",
      };
      project.write("tsconfig.json", JSON.stringify({ compilerOptions, include: ["*.ts"] }));
      const compiler = join(root, typescript, "typescript", "bin", "tsc");
      await runTool(process.execPath, [compiler, "-p", project.folder]);
    },
    timeoutMs,
  );
});

describe.each(NODE_MAJORS)("on Node.js %i", (major) => {
  it(
    "runs the examples in the packages' READMEs and can be loaded with require()",
    async ({ skip }) => {
      const node = await nodeBinary(root, major).catch((error: unknown) =>
        skip(`needs Node.js ${major}: ${String(error)}`),
      );
      const cwd = join(folder, `run-${major}`);
      mkdirSync(cwd);
      const main = "node_modules/d-engine/bin/d-engine.js";
      const dataDir = join(cwd, "server");
      const operators = `127.0.0.1:${await freePort()}`;
      const flags = ["--data-dir", dataDir, "--listen", address, "--admin-listen", operators];
      const cli = join(project.folder, main);
      const server = new NodeProcess(["start", ...flags], { cli, node });
      onTestFinished(async () => void (await server.kill("SIGTERM")));
      await server.ready();
      for (const example of examples) {
        const { page, language, code, prints } = example;
        if (language === "sh") {
          const env = { ...project.environment(node), D_ENGINE_ENDPOINTS: address };
          await runTool("sh", ["-ec", code], { cwd: project.folder, env });
        } else if (example === examples.find((other) => other.page === page)) {
          const script = join(project.folder, "out", `${fileOf(example)}.js`);
          expect(await runTool(node, [script], { cwd }), page).toBe(prints);
        }
      }
      const html = await (await fetch(`http://${operators}`)).text();
      const [, source] = /<script src="(.*?)"/.exec(html)!;
      expect((await fetch(`http://${operators}/${source}`)).status).toBe(200);
      const script = project.write("required.cjs", "require('d-engine').EmbeddedEngine.start.name");
      await runTool(node, [script]);
    },
    timeoutMs,
  );
});
