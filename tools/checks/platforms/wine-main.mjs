/** Runs a command under Wine, in a Windows checkout of the working tree: npm run wine -- npm test */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { startWine, stopWine, WindowsProcess, whyNoWine, windowsClone } from "./wine.mjs";

const obstacle = whyNoWine();
if (obstacle !== undefined) throw new Error(`npm run wine ${obstacle}`);
try {
  await startWine();
  const running = new WindowsProcess(await windowsClone(), ["cmd", "/c", ...process.argv.slice(2)]);
  const follow = ["--lines=+1", "--follow", `--pid=${running.child.pid}`, running.log];
  await once(spawn("tail", follow, { stdio: "inherit" }), "exit");
  process.exitCode = (await running.ended) === 0 ? 0 : 1;
} finally {
  await stopWine();
}
