import type { Progress, Switched } from "../../etcd/index.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";

/** Minimum duration of a lag that is worth reporting, and minimum interval between reports. */
const behindMs = 5_000;
const switchHint = "to switch over, stop all etcd clients, then press Ctrl-C";

/** Prints the progress of an import and the operator's next step. */
export class FollowReport {
  readonly #io: CliIo;
  readonly #to: string;
  readonly #isJson: boolean;
  #problem: string | undefined;
  #hasReportedSync = false;
  #wasInStep = false;
  /** When the last progress line was printed or the node was last in sync. */
  #quietSinceMs = performance.now();

  constructor(to: readonly string[], isJson: boolean, io: CliIo) {
    this.#to = to.join(", ");
    this.#isJson = isJson;
    this.#io = io;
  }

  update({ revision, isInStep, problem }: Progress): void {
    // Connection errors are expected until the node has been started.
    const isStarted = problem === undefined || revision !== undefined;
    const text = isStarted ? problem : `waiting for the node at ${this.#to}`;
    const isNews = text !== this.#problem;
    // `update` is called only on changes, so the node was in sync until now.
    if (this.#wasInStep) this.#quietSinceMs = performance.now();
    this.#wasInStep = isInStep;
    this.#problem = text;
    if (text !== undefined) {
      if (isNews) this.#line(text);
      this.#hasReportedSync = false;
    } else if (isInStep) {
      if (!this.#hasReportedSync)
        this.#line(`in sync with etcd at revision ${revision}; ${switchHint}`);
      this.#hasReportedSync = true;
    } else if (revision !== undefined && performance.now() - this.#quietSinceMs > behindMs) {
      this.#line(`catching up, at revision ${revision}`);
      this.#hasReportedSync = false;
      this.#quietSinceMs = performance.now();
    }
  }

  /** Prints the final result and returns the exit code. */
  end(switched: Switched | undefined): ExitCode {
    if (switched === undefined) {
      this.#io.err(
        "d-engine: stopped before connecting to both etcd and the node; run this command again to resume",
      );
      return EXIT.failed;
    }
    const { revision, missing } = switched;
    if (this.#isJson) this.#io.out(`${JSON.stringify({ revision, missing })}\n`);
    else if (missing === 0)
      this.#io.out(`ok, d-engine has all of etcd, up to revision ${revision}\n`);
    if (missing === 0) return EXIT.ok;
    this.#io.err(
      `d-engine: etcd is still receiving writes: ${missing} revisions after ${revision} are ` +
        "missing; stop all etcd clients and run this command again",
    );
    return EXIT.failed;
  }

  #line(text: string): void {
    if (!this.#isJson) this.#io.err(text);
  }
}
