import type { Clock } from "../../../../base/ports/clock.ts";
import { realTime } from "../../../../base/timing/real-time.ts";
import { systemClock } from "../../../../client/api/system-clock.ts";
import type { JobHandler } from "../../../api/handler-types.ts";
import { jobContexts } from "../../../api/trace-context.ts";
import type { Notices, StepSettings } from "../../steps/attempt-port.ts";
import { type PackedError, packError, unpackError } from "../packed-errors.ts";
import { Peer } from "../peer.ts";
import {
  type AttemptStart,
  type HandlerEnd,
  NO_HANDLER,
  type RunnerCalls,
  type TxChange,
  type WorkerCalls,
} from "../protocol.ts";
import { RemoteAttempt, type RunnerPorts } from "./remote-attempt.ts";
import type { WorkerLink } from "./worker-link.ts";

type Import = (url: string) => Promise<{ readonly default?: unknown; readonly errors?: unknown }>;

/** Serves the worker's calls inside a thread or child process. */
export class RunnerService implements RunnerCalls {
  readonly #ports: RunnerPorts;
  readonly #import: Import;
  #handler: JobHandler<unknown, unknown> | undefined;
  #attempt: RemoteAttempt | undefined;
  #errors: StepSettings["errors"];
  #running: Promise<unknown> | undefined;
  #dateShiftMs = 0;

  constructor(link: WorkerLink, importModule: Import) {
    const peer = new Peer<WorkerCalls>((dEngineMessage) => link.send({ dEngineMessage }), this);
    const clock: Clock = { ...systemClock, dateShiftMs: () => this.#dateShiftMs };
    this.#ports = { peer, clock, isBacklogged: link.isBacklogged, contexts: jobContexts() };
    this.#import = importModule;
    link.listen(({ message, dateShiftMs }) => {
      this.#dateShiftMs = dateShiftMs;
      peer.receive(message);
    });
  }

  async load(url: string): Promise<void> {
    const { default: exported, errors } = await this.#import(url);
    // A CommonJS module that was compiled from an ES module has `exports.default`.
    const handler = typeof exported === "function" ? exported : Object(exported).default;
    if (typeof handler !== "function") {
      const advice = "export the handler with `export default` or `module.exports =`";
      const error = new TypeError(`its default export is not a function; ${advice}`);
      throw Object.assign(error, { code: NO_HANDLER });
    }
    this.#handler = handler;
    // Released handler files may export something else under this name.
    const classes = [errors ?? Object(exported).errors].flat();
    this.#errors = classes.filter(
      (one) => typeof one === "function" && one.prototype instanceof Error,
    );
  }

  run(start: AttemptStart): Promise<HandlerEnd> {
    const attempt = new RemoteAttempt(
      { ...start, settings: { ...start.settings, errors: this.#errors } },
      this.#ports,
    );
    const running = attempt.run(this.#handler!);
    this.#attempt = attempt;
    this.#running = running;
    return running;
  }

  write(attempt: number, write: number, tx: number): Promise<TxChange[]> {
    return this.#attempt!.write(attempt, write, tx);
  }

  notice(notices: Notices): void {
    this.#attempt!.notices = notices;
    this.#attempt!.onNotice?.();
  }

  async end(reason: PackedError): Promise<void> {
    this.#attempt?.abort(unpackError(reason));
    await this.#running?.catch(() => undefined);
    for (const stream of [process.stdout, process.stderr])
      await new Promise((resolve) => stream.write("", resolve));
    // Let the response to `run` go first.
    realTime.setImmediate(() => process.exit());
  }

  onUncaught(error: unknown): void {
    const isHandled =
      process.listenerCount("uncaughtException") > 0 ||
      process.hasUncaughtExceptionCaptureCallback();
    if (!isHandled) this.#ports.peer.notify("crashed", packError(error));
  }
}
