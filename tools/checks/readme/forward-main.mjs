/**
 * `d-engine` for example scripts: forwards its arguments to `command-server.mjs`, which has the CLI
 * loaded already. This saves about a second of startup per command.
 *
 *     node forward-main.mjs SOCKET ARGUMENT…
 */
import { createConnection } from "node:net";
import { text } from "node:stream/consumers";

const [socketPath = "", ...args] = process.argv.slice(2);
const connection = createConnection(socketPath);
const stdin = await text(process.stdin);
connection.end(JSON.stringify({ args, stdin, cwd: process.cwd(), env: process.env }));
const { out, err, code } = JSON.parse(await text(connection));
process.stdout.write(out);
process.stderr.write(err);
process.exitCode = code;
