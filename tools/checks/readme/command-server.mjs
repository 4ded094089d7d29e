import { createServer } from "node:net";
import { text } from "node:stream/consumers";
import { processIo } from "../../../src/cli/cli-io.ts";
import { runCli } from "../../../src/cli/run-cli.ts";

const streams = processIo();

/**
 * Runs the CLI commands that `forward-main.mjs` sends over a Unix socket. Each server gets one
 * script at a time, so it is safe to change this process's directory and environment.
 *
 * @param {string} socketPath
 */
export function serveCommands(socketPath) {
  const server = createServer({ allowHalfOpen: true }, async (connection) => {
    // Otherwise the iterator would destroy the socket before the response is sent.
    const request = connection.iterator({ destroyOnReturn: false });
    const { args, stdin, cwd, env } = JSON.parse(await text(request));
    process.chdir(cwd);
    process.env = env;
    connection.end(JSON.stringify(await run(args, stdin, env)));
  });
  server.listen(socketPath);
  server.unref();
}

/** @param {string[]} args @param {string} stdin @param {Record<string, string>} environment */
async function run(args, stdin, environment) {
  let [out, err] = ["", ""];
  const code = await runCli(args, {
    ...streams,
    out: (written) => {
      out += typeof written === "string" ? written : Buffer.from(written).toString();
    },
    err: (line) => {
      err += `${line}\n`;
    },
    environment,
    readStdin: async () => Buffer.from(stdin),
    async *streamStdin() {
      yield Buffer.from(stdin);
    },
  });
  return { out, err, code };
}
