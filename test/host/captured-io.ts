import { Readable, Writable } from "node:stream";
import type { CliIo } from "../../src/cli/cli-io.ts";

/** The captured output of a command. */
export interface Captured {
  readonly out: string;
  readonly bytes: Buffer;
  readonly err: string;
}

/** Creates in-memory streams for running a command in a test. */
export function capture(
  stdin: Buffer | string = "",
  environment: CliIo["environment"] = {},
): {
  readonly io: CliIo;
  result(): Captured;
} {
  const out: Buffer[] = [];
  let err = "";
  const log = new Writable({
    write(chunk, _encoding, done) {
      err += String(chunk);
      done();
    },
  });
  return {
    io: {
      out: (text) => void out.push(Buffer.from(text as Uint8Array)),
      err: (line) => {
        err += `${line}\n`;
      },
      log,
      exitWithin: () => undefined,
      flushed: async () => undefined,
      ended: new AbortController().signal,
      terminal: undefined,
      environment,
      readStdin: async () => Buffer.from(stdin as Buffer),
      streamStdin: () => Readable.from([Buffer.from(stdin as Buffer)]),
    },
    result: () => ({ out: Buffer.concat(out).toString(), bytes: Buffer.concat(out), err }),
  };
}
