import { createServer } from "node:net";
import { text } from "node:stream/consumers";
import { processIo } from "../../../packages/d-engine/dist/cli/cli-io.js";
import { runCli } from "../../../packages/d-engine/dist/cli/run-cli.js";

const streams = processIo();

/**
 * Runs the command lines that `forward-main.mjs` sends to a Unix socket, as the command line does.
 * The scripts of one lane run one after the other, so that directory and variables may be those of
 * this process.
 *
 * @param {string} socketPath
 */
export function serveCommands(socketPath) {
  const server = createServer({ allowHalfOpen: true }, async (connection) => {
    // Without this the iterator would close the way back, too.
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
  });
  return { out, err, code };
}
