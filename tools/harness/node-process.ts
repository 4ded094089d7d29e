import { CLI } from "./checkout.ts";
import { parseObject } from "./lines.ts";
import { Program, type ProgramOptions } from "./program.ts";
import { commandOf, type ScriptOptions } from "./spawn-script.ts";

export interface NodeProcessOptions
  extends Omit<ScriptOptions, "script" | "args">,
    Pick<ProgramOptions, "logFile"> {
  /** @defaultValue this checkout's `lib/cli.cjs` */
  readonly cli?: string;
  /** Called with the message of each JSON line on stderr. */
  readonly onLog?: (message: string) => void;
  /** Called with each JSON line on stdout. */
  readonly onEvent?: (event: Readonly<Record<string, unknown>>) => void;
}

/** One run of the `d-engine` command: an incarnation of a node, or any other subcommand. */
export class NodeProcess extends Program {
  readonly #events: ReadonlySet<unknown>;

  /** Runs `d-engine start` with JSON events and an info log. */
  static start(flags: readonly string[], options?: NodeProcessOptions): NodeProcess {
    return new NodeProcess(["start", "--json", "--log-level", "info", ...flags], options);
  }

  constructor(args: readonly string[], options: NodeProcessOptions = {}) {
    const { cli = CLI, onLog, onEvent } = options;
    const events = new Set<unknown>();
    super(commandOf({ ...options, script: cli, args }), {
      ...options,
      onStdout(line) {
        const fields = parseObject(line);
        if (fields === undefined) return;
        events.add(fields.event);
        onEvent?.(fields);
      },
      onStderr(line) {
        const fields = parseObject(line);
        if (fields !== undefined) onLog?.(String(fields.msg ?? ""));
      },
    });
    this.#events = events;
    this.child.stdin?.end();
  }

  /** Resolves once the node has reported that it is ready, with or without `--json`. */
  ready(timeoutMs?: number): Promise<this> {
    const isReady = () => this.#events.has("ready") || /npx d-engine status/.test(this.stdout);
    return this.untilOutput('"ready"', isReady, timeoutMs);
  }

  /** Resolves once the node has emitted this JSON event: "listening", "ready" or "closed". */
  waitForEvent(event: string, timeoutMs?: number): Promise<this> {
    return this.untilOutput(`"${event}"`, () => this.#events.has(event), timeoutMs);
  }
}
