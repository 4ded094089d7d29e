import { spawn } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFailed, onTestFinished } from "vitest";
import { freePort } from "../../harness/index.ts";
import { packRoot } from "./pack-root.ts";
import { runTool } from "./run-tool.ts";
import { userEnvironment } from "./user-environment.ts";
import { userTool } from "./user-tools.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const patiently = { timeout: 120_000 };

const withoutTelemetry = {
  NEXT_TELEMETRY_DISABLED: "1",
  NUXT_TELEMETRY_DISABLED: "1",
  ASTRO_TELEMETRY_DISABLED: "1",
  ASTRO_DISABLE_UPDATE_CHECK: "true",
  DO_NOT_TRACK: "1",
};

export type ExampleServer = Awaited<ReturnType<ExampleApp["serve"]>>;

/** A framework's project, with d-engine installed from the packed file. */
export class ExampleApp {
  readonly folder = mkdtempSync(join(tmpdir(), "example-"));
  readonly #env: NodeJS.ProcessEnv;

  private constructor() {
    const settings = { CLEANUP: "* * * * * *", ADMIN_PASSWORD: "secret", DATA_DIR: undefined };
    this.#env = { ...userEnvironment(process.execPath), ...settings, ...withoutTelemetry };
    onTestFinished(() => rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 }));
  }

  /** Copies a project from `examples/`. */
  static async install(name: string, manager: "npm" | "pnpm"): Promise<ExampleApp> {
    const app = new ExampleApp();
    cpSync(join(root, "examples", name), app.folder, { recursive: true });
    await app.#add(manager, ["esbuild"]);
    return app;
  }

  /** Makes a project of these files, with pnpm. */
  static async create(files: Record<string, string>, packages: string[]): Promise<ExampleApp> {
    const app = new ExampleApp();
    const manifest = { "package.json": '{ "private": true, "type": "module" }' };
    for (const [name, text] of Object.entries({ ...manifest, ...files })) {
      mkdirSync(dirname(join(app.folder, name)), { recursive: true });
      writeFileSync(join(app.folder, name), text);
    }
    await app.#add("pnpm", packages);
    return app;
  }

  async #add(manager: "npm" | "pnpm", packages: string[]): Promise<void> {
    const add =
      manager === "npm"
        ? "npm install --no-audit --no-fund"
        : `"${await userTool("pnpm")}" add --ignore-scripts`;
    const all = [...packages, await packRoot(root, this.folder)].map((name) => `"${name}"`);
    await this.run(`${add} --prefer-offline ${all.join(" ")}`);
  }

  /** Resolves to all that the command has printed. */
  run(command: string, { cwd = this.folder, settings = {} } = {}): Promise<string> {
    return runTool("sh", ["-c", `exec ${command} 2>&1`], {
      cwd,
      env: { ...this.#env, ...settings },
    });
  }

  edit(file: string, before: string, after: string): void {
    const text = readFileSync(join(this.folder, file), "utf8");
    expect(text).toContain(before);
    writeFileSync(join(this.folder, file), text.replace(before, after));
  }

  /** Starts a server that listens on `$PORT`. */
  async serve(command: string, settings: NodeJS.ProcessEnv = {}) {
    const [host, port] = ["127.0.0.1", await freePort()];
    const env = { ...this.#env, HOST: host, HOSTNAME: host, PORT: String(port), ...settings };
    const child = spawn("sh", ["-c", `exec ${command} 2>&1`], {
      cwd: this.folder,
      env,
      detached: true,
    });
    let [output, hasEnded] = ["", false];
    child.stdout.on("data", (chunk) => (output += chunk));
    const ended = new Promise((resolve) => child.on("close", resolve)).finally(() => {
      hasEnded = true;
    });
    /** Signals the whole process group, as a terminal does. */
    const stop = (signal: NodeJS.Signals) => {
      if (!hasEnded) process.kill(-child.pid!, signal);
      return ended;
    };
    onTestFailed(() => console.error(`${command} printed:\n${output}`));
    onTestFinished(async () => void (await stop("SIGKILL")));
    const isListening = () =>
      new Promise((resolve) => {
        const socket = connect(port, host, () => resolve(socket.destroy().destroyed));
        socket.on("error", () => resolve(false));
      });
    await expect.poll(isListening, patiently).toBe(true);
    const url = `http://${host}:${port}`;
    const ask = async (path: string, init?: RequestInit) =>
      (await (await fetch(url + path, init)).json()) as { id: string; result: string };
    const headers = { "content-type": "application/octet-stream" };
    return {
      ...{ url, headers, stop, isListening },
      output: () => output,
      prints: async (text: string) => await expect.poll(() => output, patiently).toContain(text),
      order: async (body: string) => (await ask("/orders", { method: "POST", headers, body })).id,
      result: async (id: string) => (await ask(`/orders?id=${id}`)).result,
    };
  }
}
