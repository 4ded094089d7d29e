/**
 * `npm start`: rebuilds if needed, then runs `d-engine start` in this process, so exit codes and
 * signals need no forwarding. Takes the arguments of `d-engine start`.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ensureBuiltOrExit } from "./ensure-built.mjs";
import { lib } from "./one-package/entries.mjs";

const parentCheckMs = 500;

await ensureBuiltOrExit("code");
endWithParent();
const main = join(lib, "cli.cjs");
process.argv.splice(1, 1, main, "start");
await import(pathToFileURL(main).href);

/**
 * npm runs this script through a shell. SIGTERM to npm kills both but never reaches us, leaving an
 * orphan that holds the data directory and port. So a change of parent counts as SIGTERM. Ctrl-C
 * needs no help, because it goes to the whole process group. On Windows, the parent never changes.
 */
function endWithParent() {
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  }, parentCheckMs);
  timer.unref();
}
