import { type ChildProcessByStdio, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { ROOT } from "../../tools/harness/index.ts";
import type { Load, LoadFigures } from "../load/load.ts";
import type { SystemOptions } from "./system.ts";

/** Debian's directory for Go package sources. The build downloads nothing. */
const systemGoPath = "/usr/share/gocode";
const buildTimeoutMs = 300_000;
const sources = join(ROOT, "bench", "systems", "etcd-load");

/** The path of the compiled Go load generator, or the reason it is unavailable. */
export type FoundEtcdLoad = { readonly program: string } | { readonly missing: string };

/** Uses `program` if given. Otherwise builds it, which takes a minute the first time. */
export function findEtcdLoad(program: string | undefined, folder: string): FoundEtcdLoad {
  return program === undefined ? build(folder) : { program };
}

/** Builds the load generator into `folder`. */
function build(folder: string): FoundEtcdLoad {
  if (!existsSync(join(systemGoPath, "src/go.etcd.io/etcd/clientv3"))) {
    return {
      missing:
        "etcd's client sources are not installed (Debian: golang-go, golang-etcd-server-dev)",
    };
  }
  const program = join(folder, "etcd-load");
  const goPath = join(folder, "go");
  mkdirSync(join(goPath, "src"), { recursive: true });
  symlinkSync(sources, join(goPath, "src/etcd-load"));
  const { status, stderr, error } = spawnSync("go", ["build", "-o", program, "etcd-load"], {
    cwd: join(goPath, "src"),
    env: {
      ...process.env,
      GO111MODULE: "off",
      GOPATH: `${goPath}:${systemGoPath}`,
      GOFLAGS: "",
    },
    encoding: "utf8",
    timeout: buildTimeoutMs,
  });
  if (status === 0) return { program };
  return { missing: `go build failed: ${error?.message ?? stderr}` };
}

/** The running Go load generator. Handles one request at a time. */
export class EtcdLoad {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string>;

  constructor(
    program: string,
    endpoint: string,
    { keys, valueBytes }: Pick<SystemOptions, "keys" | "valueBytes">,
  ) {
    const args = [endpoint, String(keys), String(valueBytes)];
    this.#child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error("etcd-load failed to start");
    return this.#child.pid;
  }

  async load(load: Load, durationMs: number): Promise<LoadFigures> {
    this.#child.stdin.write(`${JSON.stringify({ ...load, durationMs })}\n`);
    const { done, value } = await this.#lines.next();
    if (done === true) throw new Error("etcd-load exited unexpectedly");
    return JSON.parse(value) as LoadFigures;
  }

  end(): void {
    this.#child.stdin.end();
  }
}
