import { type PackedError, packError, unpackError } from "./packed-errors.ts";

/** A call without an `id` gets no response. */
export type Message =
  | {
      readonly kind: "call";
      readonly id: number | undefined;
      readonly method: string;
      readonly args: unknown[];
    }
  | { readonly kind: "value"; readonly id: number; readonly value: unknown }
  | { readonly kind: "error"; readonly id: number; readonly error: PackedError };

type Methods<Calls> = { [Name in keyof Calls]: (...args: never[]) => unknown };

interface Pending {
  readonly resolve: (value: never) => void;
  readonly reject: (error: unknown) => void;
}

/** One end of a channel over which both ends call each other's methods. */
export class Peer<Remote extends Methods<Remote>> {
  readonly #send: (message: Message) => void;
  readonly #local: object;
  readonly #pending = new Map<number, Pending>();
  #lastId = 0;
  #closed: { readonly error: unknown } | undefined;

  /** `send` throws if a message cannot be cloned. `local` has the methods that the other end calls. */
  constructor(send: (message: Message) => void, local: object) {
    this.#send = send;
    this.#local = local;
  }

  /** Throws at once if the arguments cannot be cloned. */
  call<Name extends keyof Remote & string>(
    method: Name,
    ...args: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed.error);
    const id = ++this.#lastId;
    this.#send({ kind: "call", id, method, args });
    return new Promise((resolve, reject) => this.#pending.set(id, { resolve, reject }));
  }

  notify<Name extends keyof Remote & string>(method: Name, ...args: Parameters<Remote[Name]>) {
    if (this.#closed === undefined) this.#send({ kind: "call", id: undefined, method, args });
  }

  receive(message: Message): void {
    if (message.kind === "call") return void this.#serve(message);
    const pending = this.#pending.get(message.id);
    this.#pending.delete(message.id);
    if (message.kind === "value") pending?.resolve(message.value as never);
    else pending?.reject(unpackError(message.error));
  }

  /** Rejects the calls in flight and all later ones. Only the first error counts. */
  close(error: unknown): void {
    this.#closed ??= { error };
    for (const { reject } of this.#pending.values()) reject(this.#closed.error);
    this.#pending.clear();
  }

  async #serve({ id, method, args }: Extract<Message, { kind: "call" }>): Promise<void> {
    try {
      const value = await Reflect.apply(Reflect.get(this.#local, method), this.#local, args);
      if (id !== undefined) this.#send({ kind: "value", id, value });
    } catch (error) {
      if (id === undefined) throw error;
      this.#send({ kind: "error", id, error: packError(error) });
    }
  }
}
