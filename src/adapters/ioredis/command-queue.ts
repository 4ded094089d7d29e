import { EngineError, isEngineError } from "../../base/errors.ts";
import { realTime } from "../../base/timing/real-time.ts";
import { isFull } from "../../client/api/retry.ts";
import { runningOn } from "../../coordination/recipe-ports.ts";
import type { Binary } from "./binary.ts";
import { type Call, runCalls } from "./commands/run-calls.ts";
import type { Reply } from "./reply.ts";
import type { Source } from "./source.ts";
import type { Databases } from "./store/databases.ts";

/** One command, or one `MULTI`. */
export type Task =
  /** Shares a transaction with its neighbors. `replyOf` gets the replies of its own calls. */
  | {
      readonly kind: "data";
      readonly db: number;
      readonly calls: readonly Call[];
      readonly replyOf: (replies: Reply[]) => Reply;
    }
  /** A publish starts together with neighboring ones, whose order the client keeps. */
  | { readonly kind: "publish" | "alone"; readonly run: (databases: Databases) => Promise<Reply> };

interface Size {
  args: number;
  bytes: number;
}

interface Waiting<T extends Task = Task> extends Size {
  readonly task: T;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: unknown) => void;
}

type DataTask = Extract<Task, { kind: "data" }>;

/** At either limit, new commands are refused. A pipeline is admitted or refused as a whole. */
export const WAITING_MAX = { commands: 100_000, bytes: 256 * 2 ** 20 };
/** A batch takes no further task that would make it larger than this. */
const batchMax: Size = { args: 2_000, bytes: 2 ** 20 };

/**
 * Runs the tasks of one connection in order. One batch is in flight at a time, and the tasks that
 * arrive meanwhile form the next.
 */
export class CommandQueue {
  readonly #source: Source;
  readonly #waiting: Waiting[] = [];
  #bytes = 0;
  #isBusy = false;

  constructor(source: Source) {
    this.#source = source;
  }

  /** Returns the error for new commands if too many wait. `held` counts those of an open `MULTI`. */
  overflow(held: { readonly commands: number; readonly bytes: number }): EngineError | undefined {
    const [commands, bytes] = [this.#waiting.length + held.commands, this.#bytes + held.bytes];
    if (commands < WAITING_MAX.commands && bytes < WAITING_MAX.bytes) return undefined;
    const message = `${commands} commands with ${bytes} bytes are already waiting; await some first`;
    return new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 });
  }

  /** `args` are all arguments that the task holds. A reply that is an error rejects. */
  add(task: Task, args: readonly Binary[]): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const bytes = bytesIn(args);
      this.#waiting.push({ task, args: Math.max(1, args.length), bytes, resolve, reject });
      this.#bytes += bytes;
      if (this.#isBusy) return;
      this.#isBusy = true;
      this.#source.whenOpen(
        // An engine that closes first waits for the commands that were called before.
        (databases) => void runningOn(databases.client, () => this.#work(databases)),
        (error) => this.#failAll(error),
      );
    });
  }

  async #work(databases: Databases): Promise<void> {
    for (;;) {
      // Callers that have just got their replies can join this batch.
      await new Promise<void>((resolve) => realTime.nextTick(resolve));
      if (this.#waiting.length === 0) break;
      const batch = this.#takeBatch();
      if (batch[0]!.task.kind === "data") await commit(databases, batch as Waiting<DataTask>[]);
      else await Promise.all(batch.map((one) => start(databases, one)));
    }
    this.#isBusy = false;
  }

  #takeBatch(): Waiting[] {
    const { task: first, ...size } = this.#waiting[0]!;
    let count = 1;
    for (; count < this.#waiting.length; count++) {
      const { task, args, bytes } = this.#waiting[count]!;
      const isSameDb = task.kind === "data" && first.kind === "data" && task.db === first.db;
      if (!isSameDb && (task.kind !== "publish" || first.kind !== "publish")) break;
      if (size.args + args > batchMax.args || size.bytes + bytes > batchMax.bytes) break;
      size.args += args;
      size.bytes += bytes;
    }
    this.#bytes -= size.bytes;
    return this.#waiting.splice(0, count);
  }

  #failAll(error: unknown): void {
    this.#isBusy = false;
    this.#bytes = 0;
    for (const { reject } of this.#waiting.splice(0)) reject(error);
  }
}

export function bytesIn(args: readonly Binary[]): number {
  return args.reduce((sum, arg) => sum + arg.length, 0);
}

async function start(databases: Databases, { task, resolve, reject }: Waiting): Promise<void> {
  try {
    if (task.kind !== "data") resolve(await task.run(databases));
  } catch (error) {
    reject(error);
  }
}

/** Settles all tasks of `batch`. Never rejects. */
async function commit(databases: Databases, batch: readonly Waiting<DataTask>[]): Promise<void> {
  const calls = batch.flatMap(({ task }) => task.calls);
  try {
    const database = databases.open(batch[0]!.task.db);
    const replies = await database.transact((keyspace, isRetry) =>
      runCalls(keyspace, calls, isRetry),
    );
    let at = 0;
    for (const { task, resolve, reject } of batch) {
      const reply = task.replyOf(replies.slice(at, at + task.calls.length));
      at += task.calls.length;
      if (reply instanceof Error) reject(reply);
      else resolve(reply);
    }
  } catch (error) {
    if (batch.length === 1 || !mayBeDueToOne(error)) {
      for (const { reject } of batch) reject(error);
      return;
    }
    // A value that is too large must not fail its neighbors, nor a full store a read or a delete.
    await commit(databases, batch.slice(0, batch.length >> 1));
    await commit(databases, batch.slice(batch.length >> 1));
  }
}

function mayBeDueToOne(error: unknown): boolean {
  if (!isEngineError(error) || error.outcome !== "rejected") return false;
  return error.code === "INVALID_REQUEST" || error.code === "PERMISSION_DENIED" || isFull(error);
}
