/**
 * Runs a job only once, no matter how many processes start it. All of them get its result.
 *
 *     node examples/run-once/main.mjs [DIRECTORY]
 */
import { fork } from "node:child_process";
import { once as event } from "node:events";
import { fileURLToPath } from "node:url";
import { SharedEngine } from "d-engine";
import { once } from "d-engine/coordination";

const [directory = "./data/run-once", name] = process.argv.slice(2);

if (name === undefined) {
  const program = fileURLToPath(import.meta.url);
  const processes = ["1", "2", "3"].map((each) => fork(program, [directory, each]));
  await Promise.all(processes.map((each) => event(each, "exit")));
} else {
  const engine = await SharedEngine.start(directory);
  const version = await once(engine.client(), "migration-42", () => {
    console.log("migrating");
    return 42;
  });
  console.log(`process ${name} works with version ${version}`);
  await engine.close();
}
