import { execFile } from "node:child_process";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { EmbeddedEngine } from "d-engine";
import { CLI, machineMs, minioVariables, PATIENCE_MS, retried } from "../../../harness/index.ts";
import { LOCATION } from "./fleet.ts";
import { readState, type State } from "./oracle.ts";

export interface Point {
  readonly atMs: number;
  readonly revision: number;
}

export interface Span {
  readonly from: Point;
  readonly to: Point;
  readonly endsInGap: boolean;
}

export interface Restored {
  /** Says which restore of the round this is. */
  readonly name: string;
  readonly beganMs: number;
  /** The original's revision, as the command reports it. */
  readonly revision: number;
  readonly pieces: number;
  readonly state: State;
}

export interface RestorerSetup {
  readonly folder: string;
  readonly endpoint: string;
  /** A free address for the restored store. */
  readonly address: string;
  readonly backupKey: string | undefined;
}

/** Lists and restores the backups with the command line, as a user would. It never changes them. */
export class Restorer {
  readonly #setup: RestorerSetup;

  constructor(setup: RestorerSetup) {
    this.#setup = setup;
  }

  async spans(): Promise<readonly Span[]> {
    return (await this.#snapshot<{ spans: Span[] }>("list", [])).spans;
  }

  /** Restores into a new directory, reads all its keys, and deletes it. */
  async restore(name: string, until?: string): Promise<Restored> {
    const { folder, address } = this.#setup;
    const dataDir = join(folder, "restored");
    const beganMs = machineMs();
    const { revision, pieces } = await this.#snapshot<Restored>("restore", [
      ...["--data-dir", dataDir, "--initial-cluster", `1=${address}`],
      ...(until === undefined ? [] : ["--until", until]),
    ]);
    const state = await stateIn(dataDir, address);
    await rm(dataDir, { recursive: true });
    return { name, beganMs, revision, pieces, state };
  }

  async #snapshot<Output>(command: string, options: readonly string[]): Promise<Output> {
    const { endpoint, backupKey = "" } = this.#setup;
    const args = [CLI, "snapshot", command, LOCATION, "--json", ...options];
    const env = { ...minioVariables(endpoint), D_ENGINE__BACKUP__KEY: backupKey };
    const run = promisify(execFile)(process.execPath, args, { env, timeout: PATIENCE_MS });
    const { stdout } = await run.catch((error) => {
      throw new Error(`${error.message}${error.stdout}`);
    });
    return JSON.parse(stdout) as Output;
  }
}

async function stateIn(dataDir: string, address: string): Promise<State> {
  await using engine = await EmbeddedEngine.start({ dataDir, listen: address });
  return await retried("the restored keys", () => readState(engine.client()));
}
