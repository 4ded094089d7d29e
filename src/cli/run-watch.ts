import { EngineError, isEngineError } from "../base/errors.ts";
import type { Watch, WatchEvent, WatchOptions } from "../client/api/watch-types.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { type KeyOptions, selectionOf } from "./key-options.ts";
import { escaped, jsonBytes } from "./printable.ts";
import { jsonRecord } from "./record-output.ts";
import { type RemoteOptions, withClient } from "./remote-options.ts";
import { untilStopped } from "./until-stopped.ts";

export interface WatchCommandOptions extends RemoteOptions, KeyOptions {
  readonly rev?: number;
  readonly prevKv: boolean;
  readonly only?: WatchEvent["kind"];
  readonly progress: boolean;
  readonly count?: number;
}

const progressIntervalMs = 1_000;

/** Prints changes until `count` is reached or the command is stopped. */
export async function runWatch(
  key: string,
  options: WatchCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const selection = selectionOf(key, options);
  return await untilStopped(io, (signal) =>
    withClient(
      options,
      async (client: RemoteClient, lost) => {
        const watch = client.watch(selection, watchOptions(options, signal));
        const progress = new Progress(watch, options, io);
        try {
          await progress.begin();
          await printEvents(watch, options, io, progress);
          lost?.throwIfAborted();
        } catch (error) {
          if (signal.aborted || !isEngineError(error)) throw error;
          throw withResumeHint(error, watch);
        } finally {
          progress.end();
        }
        return EXIT.ok;
      },
      signal,
    ),
  );
}

function watchOptions(
  { rev, prevKv, only }: WatchCommandOptions,
  signal: AbortSignal,
): WatchOptions {
  return {
    signal,
    previous: prevKv,
    ...(rev === undefined ? {} : { fromRevision: rev }),
    ...(only === undefined ? {} : { only }),
  };
}

async function printEvents(
  watch: Watch,
  { json, count = Number.POSITIVE_INFINITY }: WatchCommandOptions,
  io: CliIo,
  progress: Progress,
): Promise<void> {
  let left = count;
  for await (const { events } of watch) {
    for (const event of events.slice(0, left)) {
      io.out(json ? `${JSON.stringify(jsonEvent(event))}\n` : eventLine(event));
    }
    left -= events.length;
    if (left <= 0) return;
    progress.markPrinted();
    // Apply backpressure. The node cancels a lagging watch or catches it up from history.
    await io.flushed();
  }
}

function eventLine(event: WatchEvent): string {
  const { kind, revision, previous } = event;
  const isPut = kind === "put";
  const key = escaped(isPut ? event.record.key : event.key);
  const value = isPut ? escaped(event.record.value) : "";
  const columns = [kind, revision, key];
  if (isPut || previous !== undefined) columns.push(value);
  if (previous !== undefined) columns.push(escaped(previous.value));
  return `${columns.join("\t")}\n`;
}

function jsonEvent(event: WatchEvent): object {
  const { kind, revision, previous } = event;
  return {
    kind,
    revision,
    ...(kind === "put" ? jsonRecord(event.record) : jsonBytes("key", event.key)),
    ...(previous === undefined ? {} : { previous: jsonRecord(previous) }),
  };
}

/** Implements `--progress`: prints the revision that the watch has reached. */
class Progress {
  readonly #watch: Watch;
  readonly #wanted: boolean;
  readonly #print: (revision: number) => void;
  #printedRevision = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(watch: Watch, { progress, json }: WatchCommandOptions, io: CliIo) {
    this.#watch = watch;
    this.#wanted = progress;
    this.#print = (revision) =>
      io.out(
        json ? `${JSON.stringify({ kind: "progress", revision })}\n` : `progress\t${revision}\n`,
      );
  }

  async begin(): Promise<void> {
    if (!this.#wanted) return;
    this.#printedRevision = await this.#watch.ready();
    this.#print(this.#printedRevision);
    this.#timer = setInterval(() => this.#printIfAdvanced(), progressIntervalMs);
  }

  /** Records that all changes up to the watch's revision have been printed. */
  markPrinted(): void {
    this.#printedRevision = this.#watch.revision;
  }

  end(): void {
    clearInterval(this.#timer);
  }

  #printIfAdvanced(): void {
    const { revision } = this.#watch;
    if (revision <= this.#printedRevision) return;
    this.#printedRevision = revision;
    this.#print(revision);
  }
}

/** Appends a hint to the error, giving the `--rev` value that resumes the watch. */
function withResumeHint(error: EngineError, { revision }: Watch): EngineError {
  const { code, message, oldestRevision } = error;
  const next = oldestRevision ?? (revision > 0 ? revision + 1 : undefined);
  if (next === undefined) return error;
  const lost = oldestRevision === undefined ? "" : " (earlier changes were compacted)";
  return new EngineError(code, `${message}; resume with --rev ${next}${lost}`, { cause: error });
}
