import { Program, type ProgramOptions } from "./program.ts";
import type { Call, Reply, ReportedError } from "./serve-calls.ts";
import { commandOf, type ScriptOptions } from "./spawn-script.ts";

type ArgumentsOf<Method> = Method extends (...args: infer Arguments) => unknown ? Arguments : never;
type ResultOf<Method> = Method extends (...args: never) => infer Result ? Awaited<Result> : never;

/** Calls the methods of an object that may be in another process. */
export interface Calls<Role> {
  call<Name extends keyof Role & string>(
    name: Name,
    ...args: ArgumentsOf<Role[Name]>
  ): Promise<ResultOf<Role[Name]>>;
}

const exited = { code: "EXITED", message: "the process has exited" };

/** A script that passes a `Role` to `serveCalls`. Arguments and results are sent as JSON. */
export class CalledProcess<Role> extends Program implements Calls<Role> {
  readonly #calls = new Map<number, (reply: Reply) => void>();
  #nextId = 0;

  constructor(options: ScriptOptions & ProgramOptions) {
    super(commandOf(options), { ...options, hasIpc: true });
    this.child.on("message", (reply: Reply) => this.#calls.get(reply.id)?.(reply));
    void this.exited.then(() => {
      for (const [id, end] of this.#calls) end({ id, error: exited });
    });
  }

  /** A rejection has the `code` and `outcome` of the child's error, or the code `EXITED`. */
  call<Name extends keyof Role & string>(
    name: Name,
    ...args: ArgumentsOf<Role[Name]>
  ): Promise<ResultOf<Role[Name]>> {
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      const end = ({ result, error }: Reply): void => {
        this.#calls.delete(id);
        if (error === undefined) return resolve(result as ResultOf<Role[Name]>);
        reject(Object.assign(new Error(), error, { message: this.messageOf(name, error) }));
      };
      if (this.hasEnded) return end({ id, error: exited });
      this.#calls.set(id, end);
      // Sending fails only if the process is gone, which ends the call.
      this.child.send({ id, name, args } satisfies Call, () => undefined);
    });
  }

  protected messageOf(name: string, { code = "error", message }: ReportedError): string {
    return `${name} failed in process ${this.pid}: ${code}: ${message}`;
  }
}
