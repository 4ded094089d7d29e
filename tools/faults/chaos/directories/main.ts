import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { option, printReport, progress, runTool } from "../../../harness/index.ts";
import { runLostDirectories } from "./lost-directories.ts";

await runTool({
  name: "directories",
  about: `Wipes, clones and rolls back the data directories of three members under load, and lets a
second cluster borrow a member's address. Every acknowledged write must survive.`,
  options: {
    strikes: option.integer("number of faults", 20),
    seed: option.seed("repeat a run's faults"),
    dir: option.path("data folder", ".chaos"),
  },
  async main({ dir, ...settings }) {
    const folder = join(dir, `directories-${settings.seed}-pid-${process.pid}`);
    await mkdir(join(folder, "other"), { recursive: true });
    return printReport(await runLostDirectories({ ...settings, folder, progress }));
  },
});
