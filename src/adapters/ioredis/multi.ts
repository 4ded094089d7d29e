import type { Binary } from "./binary.ts";
import { bytesIn, type Task } from "./command-queue.ts";
import { runCalls } from "./commands/run-calls.ts";
import { type Reply, ReplyError } from "./reply.ts";

/** The version of each watched key. A key whose version could not be read has none. */
export type Watched = Map<Binary, number | undefined>;

/** The commands between `MULTI` and `EXEC`. */
export class Multi {
  readonly size = { commands: 0, bytes: 0 };
  readonly args: Binary[] = [];
  readonly #tasks: Task[] = [];
  #isAborted = false;

  /** Makes `EXEC` fail, because a command was refused. The others need not be kept any longer. */
  abort(): void {
    this.#isAborted = true;
    this.#tasks.length = this.args.length = this.size.commands = this.size.bytes = 0;
  }

  add(task: Task, args: readonly Binary[]): void {
    if (this.#isAborted) return;
    this.#tasks.push(task);
    for (const arg of args) this.args.push(arg);
    this.size.commands += 1;
    this.size.bytes += bytesIn(args);
  }

  /**
   * Returns the task of `EXEC`. Messages are published after the commit.
   *
   * @throws ReplyError `EXECABORT`
   */
  toTask(db: number, watched: Watched): Task {
    if (this.#isAborted)
      throw new ReplyError("EXECABORT Transaction discarded because of previous errors.");
    const tasks = this.#tasks;
    const calls = tasks.flatMap((task) => (task.kind === "data" ? task.calls : []));
    if (watched.size === 0 && calls.length === tasks.length)
      return { kind: "data", db, calls, replyOf: (replies) => replies };
    return {
      kind: "alone",
      async run(databases) {
        const replies = await databases.open(db).transact(async (keyspace, isRetry) => {
          await keyspace.load(new Set(watched.keys()));
          const isChanged = [...watched].some(
            ([key, version]) => keyspace.versionOf(key) !== version,
          );
          return isChanged ? null : await runCalls(keyspace, calls, isRetry);
        });
        if (replies === null) return null;
        let at = 0;
        const all = tasks.map((task): Reply | Promise<Reply> => {
          if (task.kind === "data") return replies[at++] as Reply;
          return task.run(databases).catch((error: Error) => error);
        });
        return await Promise.all(all);
      },
    };
  }
}
