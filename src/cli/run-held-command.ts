import { constants } from "node:os";
import { isEngineError } from "../base/errors.ts";
import { elect } from "../coordination/election/elect.ts";
import type { Held } from "../coordination/lock/held.ts";
import { withLock } from "../coordination/lock/lock.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { HeldCommand } from "./held/held-command.ts";
import { PassedSignals } from "./held/passed-signals.ts";
import { heldEnvironment } from "./held/token-variables.ts";
import { type RemoteOptions, withClient } from "./remote-options.ts";

export interface HeldCommandOptions extends RemoteOptions {
  readonly ttl?: number;
  readonly wait?: number;
  readonly killAfter?: number;
  readonly foreground: boolean;
  readonly value?: string;
}

/**
 * Runs a command under a lock or leadership, which is held until all of the command's processes
 * exit. Resolves to its exit code, 128 + N if signal N killed it, or `EXIT.lost` if it was stopped
 * because the lock or leadership was lost.
 */
export async function runHeldCommand(
  kind: "lock" | "elect",
  name: string,
  command: readonly string[],
  options: HeldCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const stop = new PassedSignals();
  const { ttl: ttlMs, wait: timeoutMs, value } = options;
  const bounds = {
    signal: stop.whileWaiting,
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
  };
  const work = (held: Held): Promise<ExitCode> => run(command, held, stop, options, io);
  try {
    return await withClient(
      options,
      async (client) => {
        if (kind === "lock") return await withLock(client, name, work, bounds);
        await using leadership = await elect(client, name, { ...bounds, value: value ?? "" });
        return await work(leadership);
      },
      stop.whileWaiting,
    );
  } catch (error) {
    if (stop.received !== undefined) return codeOf(null, stop.received);
    if (!isEngineError(error, "LOCK_LOST")) throw error;
    io.err(`d-engine: ${error.message}`);
    return EXIT.lost;
  } finally {
    stop.release();
  }
}

async function run(
  command: readonly string[],
  held: Held,
  signals: PassedSignals,
  { killAfter: killAfterMs, foreground }: HeldCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  signals.whileWaiting.throwIfAborted();
  held.assertHeld();
  const env = heldEnvironment(io.environment, held);
  const limits = { killAfterMs, foreground };
  const work = signals.passTo(() => new HeldCommand(command, env, held, limits, io));
  const { code, signal } = await work.ended();
  return work.isLost ? EXIT.lost : codeOf(code, signal);
}

function codeOf(code: number | null, signal: NodeJS.Signals | null): ExitCode {
  return code ?? 128 + (signal === null ? 0 : constants.signals[signal]);
}
