/**
 * Loads the packages once, then runs examples, the nodes they need and the CLI commands of scripts.
 * Sends each example's output or error to the parent.
 *
 * This process must exit on its own when the parent disconnects. An example that leaves a handle
 * open would also hang for a reader who runs it.
 */
import { pathToFileURL } from "node:url";
import { StandaloneEngine } from "d-engine";
import { serveCommands } from "./command-server.mjs";

/**
 * @typedef {{ readonly kind: "run"; readonly file: string; readonly folder: string }
 *   | { readonly kind: "serve"; readonly listen: string; readonly dataDir: string }
 *   | { readonly kind: "close" }} Task
 */

/** @type {StandaloneEngine | undefined} */
let node;
serveCommands(process.argv[2] ?? "");

process.on("message", (/** @type {Task} */ task) => {
  perform(task).then(
    (output) => process.send?.({ output }),
    (error) => process.send?.({ output: "", error: String(error?.stack ?? error) }),
  );
});

/** @param {Task} task */
async function perform(task) {
  switch (task.kind) {
    case "run":
      return await run(task.file, task.folder);
    case "serve":
      node = await StandaloneEngine.start({ dataDir: task.dataDir, listen: task.listen });
      await node.engine.waitReady();
      return "";
    case "close":
      await node?.close();
      return "";
  }
}

/** @param {string} file @param {string} folder */
async function run(file, folder) {
  process.chdir(folder);
  let output = "";
  const [out, err] = [process.stdout.write, process.stderr.write];
  const collect = (/** @type {string | Uint8Array} */ text) => {
    output += typeof text === "string" ? text : Buffer.from(text).toString();
    return true;
  };
  process.stdout.write = collect;
  process.stderr.write = collect;
  try {
    await import(pathToFileURL(file).href);
    return output;
  } catch (error) {
    throw new Error(`${output}${/** @type {Error} */ (error).stack}`);
  } finally {
    process.stdout.write = out;
    process.stderr.write = err;
  }
}
