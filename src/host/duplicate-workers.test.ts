import { expect, it, onTestFinished, vi } from "vitest";
import { queue } from "../jobs/index.ts";
import { EmbeddedEngine } from "./embedded-engine.ts";

async function withWorker() {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const engine = await EmbeddedEngine.startInMemory();
  onTestFinished(() => engine.close());
  const mails = () => queue(engine.client(), "mails");
  const handler = () => "old";
  return { warn, mails, handler, first: mails().work(handler) };
}

it("warns once of a later worker with another handler", async () => {
  const { warn, mails } = await withWorker();
  for (const version of [2, 3]) mails().work(() => version);
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining('queue "mails" was started again'), { code: "D_ENGINE_DUPLICATE" }],
  ]);
});

it("does not warn of the same handler, or of a deliberate second one", async () => {
  const { warn, mails, handler } = await withWorker();
  mails().work(handler);
  mails().work(() => "other", { replace: false });
  expect(warn).not.toHaveBeenCalled();
});

it("does not warn if the first worker is closing", async () => {
  const { warn, mails, first } = await withWorker();
  void first.close();
  mails().work(() => "new");
  expect(warn).not.toHaveBeenCalled();
});

it("closes the first worker with `replace`", async () => {
  const { warn, mails, first } = await withWorker();
  mails().work(() => "new", { replace: true });
  expect(await first.closed).toBeUndefined();
  expect(await mails().result((await mails().add(1)).id)).toBe("new");
  expect(warn).not.toHaveBeenCalled();
});
