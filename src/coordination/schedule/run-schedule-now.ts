import { EngineError, isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { isNumber, isOptions, isSignal } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { TxnStepResult } from "../../client/api/kv/txn-steps.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { type ProcessInfo, processOf } from "../ownership/process-label.ts";
import { gateOf } from "../promised/start-gate.ts";
import { recipeChecks } from "../recipe-checks.ts";
import { recipePrefix } from "../recipe-keys.ts";
import { dateMsOf, portsOf, type RecipePorts } from "../recipe-ports.ts";
import { decodeRequest, encodeRequest, REQUEST_LINGER_MS } from "./run-request.ts";

/** Options for `runScheduleNow`. */
export interface RunNowOptions {
  /**
   * How long to wait for a process to take the run, in milliseconds (1 to 600,000).
   * @defaultValue 5000
   */
  readonly timeoutMs?: number;
  /** Withdraws the request when aborted, unless a process has taken it. */
  readonly signal?: AbortSignal;
}

/** The result of `runScheduleNow`. */
export type RunNowResult =
  | {
      readonly started: true;
      /** The process that runs the work. */
      readonly process: ProcessInfo | undefined;
    }
  | {
      readonly started: false;
      /**
       * `notFound`: no process has ever set up this schedule. `running`: a run is in progress.
       * `requested`: another caller is asking for a run. `noProcess`: no process took it in time.
       */
      readonly reason: "notFound" | "running" | "requested" | "noProcess";
      /** The reason as a sentence for people. */
      readonly message: string;
    };

type Reason = Extract<RunNowResult, { started: false }>["reason"];

const checkRunNow = declareCall("runScheduleNow", {
  ...recipeChecks,
  options: isOptions<RunNowOptions>({ timeoutMs: isNumber, signal: isSignal }),
});

const timeoutMsDefault = 5_000;
const timeoutMsMax = 600_000;
const pollMsMax = 200;

/**
 * Starts one extra run of a schedule, in one of the processes that have called `schedule` with this
 * name. Resolves when the run has started; `listSchedules` shows how it ended. If `started` is
 * false, this call has caused no run and will cause none later.
 *
 * The run never overlaps another, and is not repeated if its process dies. A regular time that
 * comes due meanwhile runs right after it.
 *
 * @example
 * const result = await runScheduleNow(client, "cleanup");
 * if (!result.started) console.error(result.message);
 * @throws EngineError `INVALID_REQUEST` if the name or an option is invalid. After an error whose
 *   `outcome` is `unknown`, the run may have started, or may start up to 30 s after `timeoutMs`.
 */
export async function runScheduleNow(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  options: RunNowOptions = {},
): Promise<RunNowResult> {
  checkRunNow({ client, name, options });
  const { signal } = options;
  const timeoutMs = options.timeoutMs ?? timeoutMsDefault;
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1 || timeoutMs > timeoutMsMax) {
    const message = `timeoutMs must be an integer from 1 to ${timeoutMsMax}, got ${timeoutMs}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  signal?.throwIfAborted();
  if ("then" in client)
    return await gateOf(client).call(options, (given, left) => runScheduleNow(given, name, left));
  return await new Requester(portsOf(client), name, timeoutMs).run(signal);
}

/** Makes one request, and stays until it has been taken or withdrawn. See `run-request.ts`. */
class Requester {
  readonly #ports: RecipePorts;
  readonly #what: string;
  readonly #timeoutMs: number;
  readonly #keys: Readonly<Record<"record" | "run" | "request", string>>;

  constructor(ports: RecipePorts, name: string, timeoutMs: number) {
    const prefix = recipePrefix("schedule", name);
    this.#ports = ports;
    this.#what = `schedule ${JSON.stringify(name)}`;
    this.#timeoutMs = timeoutMs;
    this.#keys = { record: `${prefix}record`, run: `${prefix}run`, request: `${prefix}request` };
  }

  async run(signal: AbortSignal | undefined): Promise<RunNowResult> {
    const created = await this.#create(true);
    if (typeof created === "string") return this.#notStarted(created);
    // Whatever ends the wait, the request must be withdrawn before the caller hears of it.
    const waited = await this.#awaitTaker(created, signal).then(
      (takenBy) => ({ takenBy }),
      (error: unknown) => ({ takenBy: undefined, error }),
    );
    const removed = await this.#remove(created).catch((error: unknown) => {
      if (!isEngineError(error)) throw error;
      return { takenBy: undefined, isRunning: false, doubt: error.message };
    });
    // A key that was taken has no further effect, and expires if it could not be removed.
    const takenBy = waited.takenBy ?? removed.takenBy;
    if (takenBy !== undefined) return { started: true, process: processOf(takenBy) };
    if (removed.doubt !== undefined) {
      const message = `cannot tell whether ${this.#what} was started: ${removed.doubt}`;
      throw new EngineError("OUTCOME_UNKNOWN", message);
    }
    if ("error" in waited) throw waited.error;
    return this.#notStarted(removed.isRunning ? "running" : "noProcess");
  }

  /** Returns the create revision of the request's key, or why there must be no request. */
  async #create(mayRetry: boolean): Promise<number | Reason> {
    const { client, clock } = this.#ports;
    const { record, run, request } = this.#keys;
    const ttlMs = this.#timeoutMs + REQUEST_LINGER_MS;
    const value = encodeRequest({ untilMs: Math.floor(dateMsOf(clock)) + ttlMs });
    const { succeeded, revision, results } = await client
      .txn()
      .if(
        { key: record, exists: true },
        { key: run, exists: false },
        { key: request, exists: false },
      )
      .then({ kind: "put", key: request, value, ttlMs })
      .else(...[record, run, request].map((keys) => ({ kind: "range", keys }) as const))
      .commit();
    if (succeeded) return revision;
    const [recorded, running, other] = results.map(entryOf);
    if (recorded === undefined) return "notFound";
    if (other === undefined || running !== undefined) return "running";
    if (!mayRetry || dateMsOf(clock) <= decodeRequest(other).untilMs) return "requested";
    // Its requester died, and the store has been down for most of the time since.
    await this.#remove(other.createRevision).catch((cause: unknown) => {
      if (!isEngineError(cause)) throw cause;
      throw new EngineError(cause.code, cause.message, { cause, outcome: "rejected" });
    });
    return await this.#create(false);
  }

  /** Returns the claimant, or `undefined` at the timeout. Polls, so it needs no room for a watch. */
  async #awaitTaker(created: number, signal: AbortSignal | undefined): Promise<string | undefined> {
    const { client, clock } = this.#ports;
    const endMs = clock.nowMs() + this.#timeoutMs;
    const abort = signal === undefined ? {} : { signal };
    for (let delayMs = 10; ; delayMs = Math.min(2 * delayMs, pollMsMax)) {
      await sleep(clock, Math.max(0, Math.min(delayMs, endMs - clock.nowMs())), abort);
      if (clock.nowMs() >= endMs) return undefined;
      const [stored] = (await client.range(this.#keys.request, abort)).entries;
      const takenBy = stored?.createRevision === created && decodeRequest(stored).takenBy;
      if (takenBy) return takenBy;
    }
  }

  /** Deletes the request. The value that it had at that moment decides whether it was taken. */
  async #remove(createRevision: number) {
    const { run, request } = this.#keys;
    const { succeeded, results } = await this.#ports.client
      .txn()
      .if({ key: request, createRevision })
      .then(
        { kind: "range", keys: request },
        { kind: "range", keys: run },
        { kind: "delete", keys: request },
      )
      .commit();
    const [stored, running] = results.map(entryOf);
    return {
      takenBy: stored && decodeRequest(stored).takenBy,
      isRunning: running !== undefined,
      doubt: succeeded ? undefined : "its request has expired or was deleted",
    };
  }

  #notStarted(reason: Reason): RunNowResult {
    const what = this.#what;
    const message = {
      notFound: `there is no ${what}`,
      running: `${what} is already running, so no other run was started`,
      requested: `another caller has just asked for a run of ${what}`,
      noProcess:
        `no process took ${what} within ${this.#timeoutMs} ms, so the request was withdrawn; ` +
        "check that a process with this schedule is up",
    }[reason];
    return { started: false, reason, message };
  }
}

function entryOf(result: TxnStepResult): KeyRecord | undefined {
  return result.kind === "range" ? result.entries[0] : undefined;
}
