import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { freePort } from "../../harness/index.ts";
import { type Block, type Scene, scenesOf } from "./blocks.ts";
import { compileFolder } from "./compile-folder.ts";
import { ExampleHost, type Outcome } from "./example-host.ts";
import { installCommands, Shell } from "./shell.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const cli = join(root, "lib/cli.cjs");
/** The node address shown in the docs. */
const shownAddress = "127.0.0.1:9081";

const extensions: Readonly<Record<string, string>> = { ts: "ts", js: "mjs" };

/**
 * Type-checks and compiles all programs of the pages together, then runs `lanes` scenes (groups of
 * blocks) at a time. Addresses in the examples are replaced with free ones.
 */
export class Rehearsal {
  /** Temporary folder, removed by `end`. It has the checkout's libraries. */
  readonly folder = mkdtempSync(join(tmpdir(), "readme-"));
  /** The subfolder in which programs run. It has d-engine too. */
  readonly project = join(this.folder, "shipped");
  readonly #outcomes = new Map<Block, PromiseWithResolvers<Outcome>>();
  readonly #scenes: readonly Scene[];
  /** For each block, maps the addresses shown in the docs to the free ones that it runs with. */
  readonly #addresses = new Map<Block, ReadonlyMap<string, string>>();
  readonly #blocks: readonly Block[];
  #running: Promise<unknown> = Promise.resolve();

  constructor(blocks: readonly Block[]) {
    symlinkSync(join(root, "node_modules"), join(this.folder, "node_modules"), "junction");
    mkdirSync(join(this.project, "node_modules"), { recursive: true });
    symlinkSync(root, join(this.project, "node_modules", "d-engine"), "junction");
    this.#blocks = blocks;
    this.#scenes = scenesOf(blocks);
    for (const block of this.#scenes.flat()) this.#outcomes.set(block, Promise.withResolvers());
  }

  /** Returns the compiler's errors, with their positions in the pages. */
  async compile(): Promise<string[]> {
    for (const scene of this.#scenes) await this.#chooseAddresses(scene);
    const programs = this.#blocks.filter(({ language }) => extensions[language] !== undefined);
    const texts = programs.map((block): [string, string] => [
      fileOf(block),
      this.#withAddresses(block, block.code),
    ]);
    for (const [path, text] of texts) {
      mkdirSync(dirname(join(this.folder, path)), { recursive: true });
      writeFileSync(join(this.folder, path), text);
    }
    writeFileSync(join(this.folder, "given.d.ts"), given);
    writeFileSync(join(this.folder, "package.json"), JSON.stringify({ type: "module" }));
    return compileFolder(this.folder, { allowJs: true, checkJs: true, outDir: "out" });
  }

  /** Starts running all scenes. */
  start(lanes: number): void {
    installCommands(join(this.folder, "bin"), cli);
    const waiting = [...this.#scenes];
    const lane = async (_: unknown, number: number): Promise<void> => {
      const host = new ExampleHost(join(this.folder, `lane-${number}`));
      for (let scene = waiting.shift(); scene !== undefined; scene = waiting.shift()) {
        await this.#play(scene, host);
      }
      await host.end();
    };
    this.#running = Promise.all(Array.from({ length: lanes }).map(lane));
    // `end` reports the failure; avoid an unhandled rejection until then.
    this.#running.catch(() => undefined);
  }

  /** Resolves with the result of a `run` block. */
  outcomeOf(block: Block): Promise<Outcome> {
    return this.#outcomes.get(block)!.promise;
  }

  /** Returns the block's expected output, with its addresses substituted. */
  expected(block: Block): string | undefined {
    return block.prints === undefined ? undefined : this.#withAddresses(block, block.prints);
  }

  /** Waits for all scenes to finish. Rejects if an example left a handle open. */
  async end(): Promise<void> {
    try {
      await this.#running;
    } finally {
      rmSync(this.folder, { recursive: true, force: true });
    }
  }

  async #play(scene: Scene, host: ExampleHost): Promise<void> {
    const folder = join(this.project, `scene-${this.#scenes.indexOf(scene)}`);
    mkdirSync(folder);
    const address = this.#addresses.get(scene[0]!)?.get(shownAddress) ?? shownAddress;
    const shell = new Shell({
      folder,
      commands: join(this.folder, "bin"),
      environment: { D_ENGINE_ENDPOINTS: address, LANE_SOCKET: host.socket },
    });
    const needsServer = scene.some((block) => block.needsServer);
    try {
      await host.ready();
      if (needsServer) await host.serve(address, join(folder, ".node"));
      for (const block of scene) {
        this.#outcomes.get(block)!.resolve(await this.#perform(block, folder, host, shell));
      }
    } catch (error) {
      for (const block of scene)
        this.#outcomes.get(block)!.resolve({ output: "", error: String(error) });
    } finally {
      shell.close();
      if (needsServer) await host.closeNode();
    }
  }

  async #perform(block: Block, folder: string, host: ExampleHost, shell: Shell): Promise<Outcome> {
    const code = this.#withAddresses(block, block.code);
    if (block.file !== undefined) {
      writeFileSync(join(folder, block.file), code);
      return { output: "" };
    }
    if (block.language === "sh") return await shell.run(code);
    const compiled = fileOf(block).replace(/\.ts$/, ".js");
    const program = join(dirname(folder), `run-${compiled}`);
    copyFileSync(join(this.folder, "out", compiled), program);
    return await host.run(program, folder);
  }

  async #chooseAddresses(scene: Scene): Promise<void> {
    const text = scene.map(({ code }) => code).join("\n");
    const shown = new Set([shownAddress, ...(text.match(/\b127\.0\.0\.1:9\d{3}\b/g) ?? [])]);
    const addresses = new Map<string, string>();
    for (const address of shown) addresses.set(address, `127.0.0.1:${await freePort()}`);
    for (const block of scene) this.#addresses.set(block, addresses);
  }

  #withAddresses(block: Block, text: string): string {
    const addresses = this.#addresses.get(block) ?? new Map<string, string>();
    return text.replace(/\b127\.0\.0\.1:9\d{3}\b/g, (shown) => addresses.get(shown) ?? shown);
  }
}

/**
 * Encodes the page and line in the file name, so that compiler errors point to the block. The saved
 * files of a page keep their names in a folder, so that they can import each other.
 */
function fileOf({ page, line, language, file }: Block): string {
  const name = page.replaceAll("/", "-");
  return file === undefined ? `${name}-line-${line}.${extensions[language]}` : `${name}/${file}`;
}

/** Globals that an `example` block may use without declaring them. */
const given = `
declare const engine: import("d-engine").EmbeddedEngine;
declare const client: import("d-engine").EngineClient;
`;
