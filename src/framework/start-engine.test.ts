import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { Shutdown } from "./shutdown.ts";
import { startEngine } from "./start-engine.ts";

it("startEngine starts again after a failed start, and after a close", async () => {
  // The real one would take over the signals of the test's process.
  const shutdown = { hasBegun: false, addEngine: () => () => undefined };
  const ofProcess = vi.spyOn(Shutdown, "ofProcess").mockReturnValue(shutdown as never);
  const folder = mkdtempSync(join(tmpdir(), "d-engine-"));
  onTestFinished(() => {
    ofProcess.mockRestore();
    rmSync(folder, { recursive: true });
  });
  const dataDir = join(folder, "data");
  writeFileSync(dataDir, "");
  const failed = await Promise.allSettled([startEngine(dataDir), startEngine(dataDir)]);
  expect(failed).toMatchObject([{ status: "rejected" }, { status: "rejected" }]);

  rmSync(dataDir);
  for (const _ of ["after the failure", "after the close"]) {
    const [engine, same] = await Promise.all([startEngine(dataDir), startEngine(dataDir)]);
    onTestFinished(() => engine.close());
    expect([engine.state, same === engine]).toEqual(["running", true]);
    await engine.close();
  }
});
