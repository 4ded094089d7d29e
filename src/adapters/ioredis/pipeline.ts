import { callUser, withCallback } from "./call-user.ts";
import type { Reply } from "./reply.ts";
import {
  addAllCommands,
  addCommand,
  errorOf,
  type Request,
  requestOf,
  resultOf,
  SUBMIT,
} from "./request.ts";

type Outcome = [error: unknown] | [error: null, result: unknown];

export interface PipelineSetup {
  readonly options: { readonly stringNumbers?: boolean };
  readonly scripts: ReadonlySet<string>;
  readonly send: (requests: readonly Request[]) => Promise<Reply>[];
}

/** Collects commands, and sends them together. One that `multi` has begun is a transaction. */
export class Pipeline {
  readonly isPipeline = true;
  readonly options: PipelineSetup["options"];
  readonly #send: PipelineSetup["send"];
  readonly #isTransaction: boolean;
  readonly #requests: Request[] = [];
  #openMultis = 0;
  #sent: Promise<unknown> | undefined;

  static {
    addAllCommands(Pipeline.prototype);
  }

  /** Each of `commands` is the name of a method, followed by its arguments. */
  constructor(setup: PipelineSetup, isTransaction: boolean, commands: unknown) {
    this.options = setup.options;
    this.#send = setup.send;
    this.#isTransaction = isTransaction;
    for (const name of setup.scripts) addCommand(this, name);
    if (isTransaction) this[SUBMIT](requestOf("multi", []));
    for (const [name, ...args] of Array.isArray(commands) ? commands : []) {
      const method: unknown = Reflect.get(this, name);
      if (typeof method === "function") method.apply(this, args);
      else this[SUBMIT](requestOf(String(name), args));
    }
  }

  get length(): number {
    return this.#requests.length;
  }

  [SUBMIT](request: Request): this {
    if (request.name === "multi") this.#openMultis += 1;
    this.#requests.push(request);
    return this;
  }

  /** Ends a `multi` inside a pipeline. Otherwise it sends the commands, once. */
  exec(callback?: unknown): Promise<unknown> | this {
    if (this.#openMultis > 0) {
      this.#openMultis -= 1;
      this[SUBMIT](requestOf("exec", this.#isTransaction || !callback ? [] : [callback]));
      if (!this.#isTransaction) return this;
    }
    this.#sent ??= this.#isTransaction ? this.#sendAll().then(unwrap) : this.#sendAll();
    return withCallback(this.#sent, callback);
  }

  execBuffer(callback?: unknown): Promise<unknown> | this {
    return this.exec(callback);
  }

  #sendAll(): Promise<Outcome[]> {
    const outcomes = this.#send(this.#requests).map((sent, at) => {
      const request = this.#requests[at]!;
      const report = (outcome: Outcome): Outcome => {
        const { callback } = request;
        if (callback !== undefined) callUser(() => callback(outcome[0], outcome[1]));
        return outcome;
      };
      return sent.then(
        (reply) => report([null, this.#resultAt(at, reply)]),
        (error: unknown) => report([errorOf(request, error)]),
      );
    });
    return Promise.all(outcomes);
  }

  /** Each reply inside that of `EXEC` is decoded for the command that it belongs to. */
  #resultAt(at: number, reply: Reply): unknown {
    const request = this.#requests[at]!;
    const { stringNumbers = false } = this.options;
    if (request.name !== "exec" || !Array.isArray(reply))
      return resultOf(request, reply, stringNumbers);
    const first = at - reply.length;
    return reply.map((part, n) =>
      resultOf(this.#requests[first + n] ?? request, part, stringNumbers),
    );
  }
}

/** Gives the results of `EXEC` the shape of a pipeline's. */
export function outcomesOf(results: unknown): unknown {
  if (!Array.isArray(results)) return results;
  return results.map((result) => (result instanceof Error ? [result] : [null, result]));
}

function unwrap(outcomes: readonly Outcome[]): unknown {
  const [error, results] = outcomes.at(-1)!;
  if (error === null) return outcomesOf(results);
  const previousErrors = outcomes
    .slice(0, -1)
    .flatMap(([one]) => (one === error ? [] : (one ?? [])));
  throw Object.assign(error as Error, { previousErrors });
}
