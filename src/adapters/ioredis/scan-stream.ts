import { Readable } from "node:stream";

export interface ScanStreamOptions {
  readonly match?: string;
  readonly type?: string;
  readonly count?: number;
  readonly noValues?: boolean;
}

/** Repeats a scan until its cursor is 0. Each chunk is the array of one step, and may be empty. */
export class ScanStream extends Readable {
  readonly #step: (args: unknown[]) => Promise<unknown>;
  readonly #options: unknown[];
  #cursor: string | undefined = "0";

  constructor(step: (args: unknown[]) => Promise<unknown>, options: ScanStreamOptions = {}) {
    super({ objectMode: true });
    const { match, type, count, noValues } = options;
    const given = Object.entries({ match, type, count }).filter(([, value]) => value);
    this.#options = [...given.flat(), ...(noValues ? ["novalues"] : [])];
    this.#step = step;
  }

  override _read(): void {
    if (this.#cursor === undefined) return void this.push(null);
    this.#step([this.#cursor, ...this.#options]).then(
      (result) => {
        const [next, items] = result as [unknown, unknown[]];
        if (this.#cursor !== undefined) this.#cursor = `${next}` === "0" ? undefined : `${next}`;
        this.push(items);
      },
      (error: Error) => this.destroy(error),
    );
  }

  /** Ends the stream after the current step. */
  close(): void {
    this.#cursor = undefined;
  }
}
