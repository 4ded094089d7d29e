import { EngineError, isEngineError } from "../base/errors.ts";
import { breakLock, describeHolder } from "../coordination/lock/break-lock.ts";
import type { LockKind } from "../coordination/lock/list-locks.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { jsonEntry } from "./listings/list-locks.ts";
import { visibleLine } from "./printable.ts";
import { type RemoteOptions, withClient } from "./remote-options.ts";

export interface ReleaseOptions extends RemoteOptions {
  readonly kind?: LockKind;
  readonly fencingToken?: number;
}

/** Deletes the key of one holder. Its lease stays, and so do its other locks. */
export function releaseLock(name: string, options: ReleaseOptions, io: CliIo): Promise<ExitCode> {
  const { kind, fencingToken: token, json } = options;
  const wanted = { ...(kind && { kind }), ...(token !== undefined && { token }) };
  return withClient(options, async (client) => {
    const broken = await breakLock(client, name, wanted).catch(nameTheFlag);
    if (broken === undefined) {
      if (json) io.out(`${JSON.stringify({ released: false, name })}\n`);
      else io.err(`d-engine: ${describeWanted(name, options)} is not held`);
      return EXIT.negative;
    }
    const result = { released: true, kind: broken.kind, name, holder: jsonEntry(broken.holder) };
    const text = `released ${visibleLine(describeHolder(broken))}`;
    io.out(`${json ? JSON.stringify(result) : text}\n`);
    return EXIT.ok;
  });
}

function nameTheFlag(error: unknown): never {
  if (!isEngineError(error, "INVALID_REQUEST")) throw error;
  const message = error.message.replace(/by its fencing token$/, "with --fencing-token");
  throw new EngineError(error.code, visibleLine(message), { cause: error });
}

function describeWanted(name: string, { kind, fencingToken }: ReleaseOptions): string {
  const token = fencingToken === undefined ? "" : ` with token ${fencingToken}`;
  return visibleLine(`${kind === undefined ? "" : `${kind} `}"${name}"${token}`);
}
