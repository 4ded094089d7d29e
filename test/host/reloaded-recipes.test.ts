// @group processes
import { once } from "node:events";
import { expect, it, onTestFinished, vi } from "vitest";
import { runAsLeader, schedule } from "../../src/coordination/index.ts";
import { SharedEngine } from "../../src/index.ts";
import { temporaryDirectory } from "./engine-in.ts";

/** Returns a function that does what a module does each time a development server loads it. */
function reloadable(replace: boolean) {
  const dataDir = temporaryDirectory();
  const leaders: string[] = [];
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const load = async (version: string) => {
    const engine = await SharedEngine.start(dataDir, { segmentBytes: 4 * 1024 * 1024 });
    onTestFinished(() => engine.close());
    const lead = async ({ signal }: { signal: AbortSignal }) => {
      leaders.push(version);
      await once(signal, "abort");
    };
    return {
      job: schedule(engine.client(), "cleanup", "0 3 1 1 *", () => undefined, { replace }),
      task: runAsLeader(engine.client(), "mailer", lead, { replace }),
    };
  };
  return { load, leaders, warnings: () => warn.mock.calls.map(([message]) => message) };
}

it("a reloaded module replaces its schedule and leader task if it asks to", async () => {
  const { load, leaders, warnings } = reloadable(true);
  const old = await load("old");
  await expect.poll(() => leaders).toEqual(["old"]);
  const { job } = await load("new");
  await old.task;
  await expect.poll(() => leaders).toEqual(["old", "new"]);
  expect([old.job.ended.aborted, job.ended.aborted, warnings()]).toEqual([true, false, []]);
});

it("a reloaded module otherwise causes one warning for each, and the old copies go on", async () => {
  const { load, warnings } = reloadable(false);
  const old = await load("old");
  await load("new");
  await load("newer");
  expect(old.job.ended.aborted).toBe(false);
  expect(warnings()).toEqual([
    expect.stringMatching(/^schedule "cleanup" was started again.*replace: true/),
    expect.stringMatching(/^runAsLeader "mailer" was started again/),
  ]);
});
