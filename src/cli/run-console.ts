import { once } from "node:events";
import { resolve } from "node:path";
import type { Logger } from "../base/ports/logger.ts";
import { printedError } from "../client/api/log-warning.ts";
import { connectAdmin } from "../client/remote/admin/remote-admin.ts";
import { connect } from "../client/remote/connect.ts";
import { DirectoryConsole } from "../console/directory-console.ts";
import { clientStore } from "../console/store/client-store.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { untilStopped } from "./until-stopped.ts";
import { withDirectory } from "./with-directory.ts";

export interface ConsoleCommandOptions {
  readonly dataDir: string;
  readonly listen: string;
  readonly readOnly: boolean;
  readonly timeout: number;
  readonly json: boolean;
}

/** Serves the console until the command is stopped or the directory is lost. */
export function runConsole(options: ConsoleCommandOptions, io: CliIo): Promise<ExitCode> {
  const { dataDir, listen, readOnly, timeout, json } = options;
  const path = resolve(dataDir);
  return untilStopped(io, (signal) =>
    withDirectory(dataDir, async (endpoint, lost, { directory, explain }) => {
      const bounds = { timeoutMs: timeout, readyTimeoutMs: timeout, signal };
      await using client = await connect([endpoint], bounds);
      await using admin = connectAdmin([endpoint], { timeoutMs: timeout });
      await using served = await DirectoryConsole.start({
        ...{ path, directory, listen, admin },
        // `withDirectory` has found the store.
        identity: (await directory.identity())!,
        store: clientStore(client, explain),
        level: readOnly ? "readOnly" : "full",
        logger: loggerOf(io),
      });
      const { url } = served;
      if (json) io.out(`${JSON.stringify({ url, dataDir: path })}\n`);
      else io.out(`The console for ${path} is at\n\n  ${url}\n\nPress Ctrl-C to stop it.\n`);
      const ended = AbortSignal.any([signal, lost]);
      if (!ended.aborted) await once(ended, "abort");
      lost.throwIfAborted();
      return EXIT.ok;
    }),
  );
}

function loggerOf(io: CliIo): Pick<Logger, "warn" | "error"> {
  return {
    warn: (message) => io.err(`d-engine: warning: ${message}`),
    error: (message, fields) => io.err(`d-engine: ${message}: ${printedError(fields?.error)}`),
  };
}
