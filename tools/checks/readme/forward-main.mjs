/**
 * `d-engine` in the scripts of examples: hands its words to the process that has the commands loaded
 * (`command-server.mjs`), which saves the second that each would take to start.
 *
 *     node forward-main.mjs SOCKET WORD…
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
