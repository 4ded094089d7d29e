import {
  clientStore,
  type PlaceEntry,
  type QueueEntry,
  readLocks,
} from "@d-engine/console/internal";
import { EngineError } from "@d-engine/core";
import type { CliIo } from "./cli-io.js";
import { EXIT, type ExitCode } from "./exit-codes.js";
import { everything, jsonPlace } from "./listings/list-locks.js";
import { visibleLine } from "./printable.js";
import { type RemoteOptions, withClient } from "./remote-options.js";

export interface ReleaseOptions extends RemoteOptions {
  readonly kind?: string;
  readonly fencingToken?: number;
}

interface Holder {
  readonly queue: QueueEntry;
  readonly place: PlaceEntry;
}

/** Deletes the key of one holder. Its lease stays, and so do its other locks. */
export function releaseLock(name: string, options: ReleaseOptions, io: CliIo): Promise<ExitCode> {
  return withClient(options, async (client) => {
    const selection = { prefix: name, isExact: true, ...everything };
    const { queues, more } = await readLocks(clientStore(client), selection);
    if (more) throw refusal(`${JSON.stringify(name)} has too many waiters to find its holder`);
    const holder = onlyHolder(queues, options);
    if (holder === undefined) return notReleased(`${describeWanted(name, options)} is not held`);
    const { queue, place } = holder;
    // Keys are never reused, so this cannot hit a later holder.
    if (!(await client.delete(Buffer.from(place.key, "base64"))))
      return notReleased(`${describe(holder)} had just been released`);
    const json = { released: true, kind: queue.kind, name, holder: jsonPlace(place) };
    io.out(`${options.json ? JSON.stringify(json) : `released ${describe(holder)}`}\n`);
    return EXIT.ok;
  });

  function notReleased(reason: string): ExitCode {
    if (options.json) io.out(`${JSON.stringify({ released: false, name })}\n`);
    else io.err(`d-engine: ${reason}`);
    return EXIT.negative;
  }
}

function onlyHolder(
  queues: readonly QueueEntry[],
  { kind, fencingToken }: ReleaseOptions,
): Holder | undefined {
  const holders = queues
    .filter((queue) => kind === undefined || queue.kind === kind)
    .flatMap((queue) => queue.places.map((place) => ({ queue, place })))
    .filter(({ place }) => place.holds && (fencingToken ?? place.token) === place.token);
  if (holders.length <= 1) return holders[0];
  const examples = holders.slice(0, 3).map(describe).join("; ");
  throw refusal(`${holders.length} holders match (${examples}); pick one with --fencing-token`);
}

function describe({ queue, place: { token, process } }: Holder): string {
  const owner = process && ` of process ${process.pid} (${process.name}) on ${process.machine}`;
  return visibleLine(`${queue.kind} "${queue.name}"${owner ?? ""}, token ${token}`);
}

function describeWanted(name: string, { kind, fencingToken }: ReleaseOptions): string {
  const token = fencingToken === undefined ? "" : ` with token ${fencingToken}`;
  return visibleLine(`${kind === undefined ? "" : `${kind} `}"${name}"${token}`);
}

function refusal(message: string): EngineError {
  return new EngineError("INVALID_REQUEST", message);
}
