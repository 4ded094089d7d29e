import { writeHeapSnapshot } from "node:v8";
import { type EngineClient, type SharedConfig, SharedEngine } from "d-engine";
import { acquireLock } from "d-engine/coordination";
import {
  DATA_PREFIX,
  OPERATIONS,
  type Operation,
  type OperationName,
  visit,
} from "./operations.ts";
import { readUsage, type Usage } from "./read-usage.ts";

/** The calls that each process of the leak check serves. */
export class MeasuredProcess {
  readonly #name: string;
  readonly #config: SharedConfig;
  readonly #operations = new Map<OperationName, Operation>();
  #engine: SharedEngine | undefined;
  #kept: string[] | undefined;
  #ids = 0;

  constructor(name: string, config: SharedConfig) {
    this.#name = name;
    this.#config = config;
  }

  async start(): Promise<void> {
    this.#engine = await SharedEngine.start(this.#config);
  }

  async run(name: OperationName, count: number): Promise<void> {
    const { callers, setUp } = OPERATIONS[name];
    const onJob = (id: string) => this.#kept?.push(Buffer.alloc(76, id).toString());
    const operation =
      this.#operations.get(name) ??
      (await setUp({ engine: this.#engine!, name: this.#name, onJob }));
    this.#operations.set(name, operation);
    let left = count;
    const call = async () => {
      while (left-- > 0) await operation(this.#nextId());
    };
    await Promise.all(Array.from({ length: callers }, call));
  }

  /** Opens and closes an engine `count` times. The process must have no other engine. */
  async visit(count: number): Promise<void> {
    for (let done = 0; done < count; done++) await visit(this.#config, this.#nextId());
  }

  /** Takes a lock and opens a watch, which the host must release when this process is killed. */
  async hold(): Promise<void> {
    const client = this.#engine!.client();
    await acquireLock(client, "held");
    await client.watch({ prefix: DATA_PREFIX }).ready();
  }

  /** Empties the store, its history and the backup's buffers, so that only leaks remain. */
  async settle(): Promise<void> {
    const engine = this.#engine!;
    // This waits until the last killed guest has lost its lock.
    await (await acquireLock(engine.client(), "held")).release();
    await engine.client().deleteRange({ prefix: DATA_PREFIX });
    await overwriteCaches(engine.client());
    await engine.admin.compact();
    await engine.admin.backUp({ full: true });
  }

  /** From now on, each plain job leaves 100 bytes behind: a string, and a pointer to it. */
  plantLeak(): void {
    this.#kept = [];
  }

  readUsage(): Promise<Usage> {
    return readUsage();
  }

  async writeSnapshot(file: string): Promise<void> {
    await readUsage();
    writeHeapSnapshot(file);
  }

  #nextId(): string {
    return `${this.#name}-${String(this.#ids++).padStart(9, "0")}`;
  }
}

/**
 * The store keeps the keys of its latest revision, the creates and deletes among its last 1,024
 * events, and 256 counts of ranges at past revisions.
 */
async function overwriteCaches(client: EngineClient): Promise<void> {
  await client.put("settled/a", "");
  await Promise.all(Array.from({ length: 1_024 }, () => client.put("settled/b", "")));
  const { revision } = await client.put("settled/b", "");
  await client.put("settled/b", "");
  for (let at = 0; at < 256; at++)
    await client.range({ start: "settled/", end: `settled/c${at}` }, { revision, limit: 1 });
}
