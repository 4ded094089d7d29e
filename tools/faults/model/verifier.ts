import { execFile, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { PROPERTIES, type Property, type Settings } from "./checks.ts";

const run = promisify(execFile);

/** Whether the programs that build the verifier are installed. */
export const HAS_SPIN =
  spawnSync("spin", ["-V"]).status === 0 && spawnSync("gcc", ["-v"]).status === 0;

/** The result of a search that either visited every state or found a violation. */
export interface Verdict {
  readonly violated: string | undefined;
  readonly states: number;
  /** The steps that lead to the violation, one per line. */
  readonly trace: string;
}

/** Spin's verifier for the model, compiled into a temporary directory. */
export class Verifier {
  readonly #folder = mkdtempSync(join(tmpdir(), "d-engine-model-"));

  async build(): Promise<void> {
    const cwd = this.#folder;
    cpSync(import.meta.dirname, cwd, { recursive: true });
    await run("spin", ["-a", "directories.pml"], { cwd });
    // Every step touches global state, so partial order reduction would gain nothing.
    const options = ["-DSAFETY", "-DNOREDUCE", "-DNOFAIR", "-DMEMLIM=4096"];
    await run("gcc", ["-w", "-O1", ...options, "-o", "pan", "pan.c"], {
      cwd,
    });
  }

  /** Throws if a setting is unknown, or if the search was cut short. */
  async search(settings: Settings, properties: readonly Property[]): Promise<Verdict> {
    const checked = Object.fromEntries(properties.map((name) => [PROPERTIES[name], 1]));
    const env = this.#environment({ ...settings, ...checked });
    // Each search writes its trail to its working directory.
    const cwd = mkdtempSync(join(this.#folder, "search-"));
    const pan = async (...args: string[]) =>
      (await run(join(this.#folder, "pan"), args, { cwd, env, timeout: 280_000 })).stdout;
    const output = await pan("-n", "-w22");
    const violated = /assertion violated (\w+)/.exec(output)?.[1];
    const states = Number(/(\S+) states, stored/.exec(output)?.[1]);
    if (violated !== undefined) return { violated, states, trace: stepsOf(await pan("-r", "-S")) };
    if (!output.includes("errors: 0") || /not completed|too small/.test(output)) {
      throw new Error(`Spin did not visit every state:\n${output}`);
    }
    return { violated, states, trace: "" };
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #environment(settings: Settings): Record<string, string> {
    const source = readFileSync(join(this.#folder, "settings.pml"), "utf8");
    const variables = Object.entries(settings).map(([name, value]) => {
      if (!source.includes(`READ(${name})`)) throw new Error(`settings.pml does not read ${name}`);
      return [`MODEL_${name}`, String(value)];
    });
    return Object.fromEntries(variables);
  }
}

/** Cuts off the dump of the final state, which follows the model's own output. */
function stepsOf(replay: string): string {
  return replay.slice(0, replay.indexOf("pan:"));
}
