import { type Binary, textOf } from "./binary.ts";
import { bullmqListing, refuseBullmqKey } from "./bullmq-keys.ts";
import { CommandQueue, type Task } from "./command-queue.ts";
import { type Args, type Arity, type DataCommand, isKeyAt } from "./commands/command.ts";
import { COMMANDS } from "./commands/command-table.ts";
import { integerOf } from "./commands/numbers.ts";
import { DELETE_PART_KEYS, deleteMany } from "./commands/whole-database.ts";
import { Multi, type Watched } from "./multi.ts";
import { INSTEAD_OF_LUA, REFUSED, refuse } from "./refusals.ts";
import { fail, failArity, type Reply } from "./reply.ts";
import type { Source } from "./source.ts";
import { withOutcome } from "./store/database.ts";
import { DATABASE_COUNT } from "./store/databases.ts";
import { publish, type Subscriptions } from "./subscriptions.ts";

/** The commands that use the state of a connection. */
export const CONNECTION_COMMANDS: ReadonlyMap<string, Arity> = new Map(
  Object.entries({
    ...{ multi: 0, exec: 0, discard: 0, watch: { min: 1 }, unwatch: 0 },
    ...{ select: 1, client: { min: 1 }, quit: { min: 0 }, publish: 2 },
    ...{ subscribe: { min: 1 }, psubscribe: { min: 1 } },
    ...{ unsubscribe: { min: 0 }, punsubscribe: { min: 0 } },
  }),
);

export interface ConnectionSetup {
  readonly source: Source;
  readonly subscriptions: Subscriptions;
  readonly db: number;
  /** The names that `defineCommand` has added. */
  readonly scripts: ReadonlySet<string>;
  /** Called in the turn of `QUIT`. */
  readonly onQuit: () => void;
}

const nothingHeld = { commands: 0, bytes: 0 };

/** Plays the server's part of a connection: it checks commands, keeps their state, and queues them. */
export class Connection {
  readonly #setup: ConnectionSetup;
  readonly #queue: CommandQueue;
  #db: number;
  #multi: Multi | undefined;
  #watched: Watched = new Map();
  #name: Binary | null = null;

  constructor(setup: ConnectionSetup) {
    this.#setup = setup;
    this.#queue = new CommandQueue(setup.source);
    this.#db = setup.db;
  }

  /** Returns the error for new commands if too many wait. An open `MULTI` has then lost a command. */
  overflow(): Error | undefined {
    const error = this.#queue.overflow(this.#multi?.size ?? nothingHeld);
    if (error !== undefined) this.#multi?.abort();
    return error;
  }

  /** Forgets `MULTI` and `WATCH`, as a server does when a connection ends. */
  reset(): void {
    this.#multi = undefined;
    this.#watched = new Map();
  }

  /** Never throws. The command takes effect after all that were sent before. */
  send(name: string, args: readonly Binary[], keyPrefix: Binary): Promise<Reply> {
    let multi = this.#multi;
    try {
      this.#check(name, args);
      if (multi === undefined || /^(?:multi|exec|discard|watch|quit)$/.test(name)) {
        const held = name === "exec" ? (multi?.args ?? args) : args;
        // These errors leave an open `MULTI` as it is.
        multi = undefined;
        return this.#queue.add(this.#taskOf(name, args as Args, keyPrefix), held);
      }
      if (name === "select" || name === "unwatch") refuseInMulti(name);
      const task = this.#taskOf(name, args as Args, keyPrefix);
      multi.add(task.kind === "alone" ? refuseInMulti(name) : task, args);
      return Promise.resolve("QUEUED");
    } catch (error) {
      multi?.abort();
      return Promise.reject(error);
    }
  }

  #check(name: string, args: readonly Binary[]): void {
    if (this.#setup.scripts.has(name)) refuse(`the Lua script of ${name}`, INSTEAD_OF_LUA);
    const arity = COMMANDS.get(name)?.arity ?? CONNECTION_COMMANDS.get(name);
    if (arity === undefined)
      refuse(name.toUpperCase(), REFUSED.get(name) ?? "see docs/ioredis.md for its commands");
    if (typeof arity === "number" ? args.length !== arity : args.length < arity.min)
      failArity(name);
  }

  #taskOf(name: string, args: Args, keyPrefix: Binary): Task {
    const command = COMMANDS.get(name);
    const db = this.#db;
    if (command === undefined) return this.#ownTask(name, args, keyPrefix);
    if (command.kind === "data") return this.#dataTask(name, command, args, keyPrefix);
    const onlyReads = !name.startsWith("flush");
    return alone((databases) =>
      command.run(databases, db, args).catch((error: unknown) => {
        throw onlyReads ? withOutcome(error, "rejected") : error;
      }),
    );
  }

  #dataTask(name: string, command: DataCommand, given: Args, keyPrefix: Binary): Task {
    const isKey = (_: Binary, at: number): boolean => isKeyAt(command.keys, at);
    const args = keyPrefix
      ? given.map((arg, at) => (isKey(arg, at) ? keyPrefix + arg : arg))
      : given;
    const [db, keys] = [this.#db, args.filter(isKey)];
    const listing = name === "zrange" ? bullmqListing(args) : undefined;
    if (listing !== undefined) return alone(listing);
    for (const key of keys) refuseBullmqKey(key);
    if ((name === "del" || name === "unlink") && keys.length > DELETE_PART_KEYS && !this.#multi)
      return alone((databases) => deleteMany(databases.open(db), keys));
    const calls = [{ command, args: args as Args, keys }];
    return { kind: "data", db, calls, replyOf: onlyReply };
  }

  #ownTask(name: string, args: Args, keyPrefix: Binary): Task {
    const { subscriptions, onQuit } = this.#setup;
    switch (name) {
      case "publish":
        return { kind: "publish", run: (databases) => publish(databases, args[0], args[1]) };
      case "subscribe":
      case "psubscribe":
        return alone((databases) => subscriptions.add(databases, name === "psubscribe", args));
      case "unsubscribe":
      case "punsubscribe":
        return alone(async () => subscriptions.delete(name === "punsubscribe", args));
      case "select":
        return this.#select(args[0]);
      case "client":
        return this.#client(args);
      case "watch":
        return this.#watch(args.map((key) => keyPrefix + key));
      case "quit":
        return alone(async () => {
          onQuit();
          return "OK";
        });
      default:
        return this.#control(name);
    }
  }

  /** Handles `MULTI`, `EXEC`, `DISCARD` and `UNWATCH`. */
  #control(name: string): Task {
    const [multi, watched] = [this.#multi, this.#watched];
    if (name === "multi") {
      if (multi !== undefined) fail("MULTI calls can not be nested");
      this.#multi = new Multi();
      return this.#replyWith("OK");
    }
    if (multi === undefined && name !== "unwatch") fail(`${name.toUpperCase()} without MULTI`);
    this.reset();
    return name === "exec" ? multi!.toTask(this.#db, watched) : this.#replyWith("OK");
  }

  #watch(keys: readonly Binary[]): Task {
    if (this.#multi !== undefined) fail("WATCH inside MULTI is not allowed");
    for (const key of keys) refuseBullmqKey(key);
    const [db, watched] = [this.#db, this.#watched];
    const added = new Set(keys.filter((key) => !watched.has(key)));
    for (const key of added) watched.set(key, undefined);
    return alone((databases) =>
      databases.open(db).transact(async (keyspace) => {
        await keyspace.load(added);
        for (const key of added) watched.set(key, keyspace.versionOf(key));
        return "OK";
      }),
    );
  }

  #select(text: Binary): Task {
    const db = integerOf(text);
    if (db < 0 || db >= DATABASE_COUNT) fail("DB index is out of range");
    if (db !== this.#db && this.#watched.size > 0)
      refuse("SELECT after WATCH", "call unwatch first");
    this.#db = db;
    return this.#replyWith("OK");
  }

  #client([action, name]: Args): Task {
    const what = textOf(action).toUpperCase();
    if (what === "GETNAME") return this.#replyWith(this.#name);
    if (what === "SETNAME") this.#name = name || null;
    else if (what !== "SETINFO") refuse(`CLIENT ${what}`, "there are no connections to manage");
    return this.#replyWith("OK");
  }

  /** A reply that waits for its turn, and does not end a batch. */
  #replyWith(reply: Reply): Task {
    const command: DataCommand = { kind: "data", arity: 0, keys: "none", run: () => reply };
    const calls = [{ command, args: [] as readonly Binary[] as Args, keys: [] }];
    return { kind: "data", db: this.#db, calls, replyOf: onlyReply };
  }
}

function alone(run: Extract<Task, { run: unknown }>["run"]): Task {
  return { kind: "alone", run };
}

function onlyReply(replies: Reply[]): Reply {
  return replies[0] as Reply;
}

function refuseInMulti(name: string): never {
  refuse(`${name.toUpperCase()} in MULTI`, "call it before or after");
}
