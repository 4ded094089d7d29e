import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { runScenario } from "./run-scenario.ts";

const folder = fileURLToPath(new URL(".", import.meta.url));
const files = readdirSync(folder).filter((name) => name.endsWith(".txt"));

/** `npx vitest run test/raft/scenarios -u` regenerates the expected output. Review the diff. */
describe("scenarios", () => {
  it.each(files)("%s produces the recorded output", async (name) => {
    const written = readFileSync(`${folder}/${name}`, "utf8");
    await expect(runScenario(written)).toMatchFileSnapshot(`${folder}/${name}`);
  });
});
