import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import { eachLine, freePort, ROOT, spawnScript } from "../../tools/harness/index.ts";
import { capture } from "./captured-io.ts";
import { scratchFolder } from "./engine-processes.ts";

export interface Program {
  readonly child: ChildProcess;
  readonly url: string;
  readonly lines: readonly string[];
}

/** Runs a guide's text on this machine. Each of its machines becomes a folder and a loopback port. */
export class GuideMachines {
  readonly programs: Program[] = [];
  readonly #root = scratchFolder();
  readonly #addresses: readonly string[];
  readonly #sources: readonly RegExpMatchArray[];

  constructor(guide: string, addresses: readonly string[]) {
    this.#addresses = addresses;
    this.#sources = [...guide.matchAll(/```js save (\S+).*?\n(.*?)```/gs)];
    mkdirSync(join(this.#root, "node_modules"));
    symlinkSync(ROOT, join(this.#root, "node_modules/d-engine"));
  }

  /** Replaces the guide's addresses and paths with those of the test. */
  localize(machine: string, text: string): string {
    const local = text
      .replace(/10\.0\.0\.(\d):9081/g, (_, id) => this.#addresses[id - 1]!)
      .replace(
        /(?:10\.0\.0\.(\d):)?(\/etc\/d-engine|\/var\/lib\/shop|\bsecrets\b)/g,
        (_, other, path) => join(this.#root, other ?? machine, path),
      );
    expect(local, "an address that the test does not own").not.toContain("10.0.0.");
    return local;
  }

  /** Runs a shell block, in which `# on ADDRESS` selects the machine. Returns the last output. */
  async run(block: string): Promise<string> {
    let [machine, output] = ["", ""];
    for (const line of block.replace(/\\\n/g, "").split("\n").filter(Boolean)) {
      if (line.startsWith("# on ")) {
        machine = line.at(-1)!;
        continue;
      }
      const words = this.localize(machine, line).split(/ +/);
      if (line.startsWith("npx d-engine ")) {
        const { io, result } = capture();
        expect(await runCli(words.slice(2), io), result().err).toBe(0);
        output = result().out;
      } else if (/^s?cp \S+\/\* \S+$/.test(line)) {
        this.#copy(dirname(words[1]!), words[2]!, /(\d):/.exec(line)?.[1] ?? machine);
      } else {
        expect(words.at(-2), line).toBe("node");
        await this.#start(machine, words.at(-1)!, words.slice(0, -2));
      }
    }
    return output;
  }

  #copy(from: string, to: string, machine: string): void {
    mkdirSync(to, { recursive: true });
    for (const name of readdirSync(from)) {
      const text = readFileSync(join(from, name), "utf8");
      writeFileSync(join(to, name), name.endsWith(".toml") ? this.localize(machine, text) : text);
    }
  }

  async #start(machine: string, file: string, variables: readonly string[]): Promise<void> {
    const folder = join(this.#root, machine);
    mkdirSync(folder, { recursive: true });
    for (const [, name, code] of this.#sources) {
      writeFileSync(join(folder, name!), this.localize(machine, code!));
    }
    const PORT = String(await freePort());
    const env = {
      ...process.env,
      PORT,
      ...Object.fromEntries(variables.map((one) => one.split("="))),
    };
    const child = spawnScript({ script: join(folder, file), args: [], env });
    const closed = once(child, "close");
    onTestFinished(async () => {
      child.kill("SIGKILL");
      await closed;
    });
    const lines: string[] = [];
    for (const stream of [child.stdout!, child.stderr!])
      eachLine(stream, (line) => lines.push(line));
    await expect.poll(() => lines.join("\n"), { timeout: 60_000 }).toMatch(/^ready$/m);
    this.programs.push({ child, lines, url: `http://127.0.0.1:${PORT}` });
  }
}
