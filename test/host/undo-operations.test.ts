// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { checkHealth } from "../../src/host/check-health.ts";
import { SharedEngine } from "../../src/index.ts";
import { PermanentFailure, queue } from "../../src/jobs/index.ts";
import { command } from "./backup-tools.ts";

it("shows an operator the failed undo of a job that was canceled in bulk, and continues it", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "undo-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  await using engine = await SharedEngine.start(dataDir);
  const run = async (...words: string[]) =>
    (await command({}, "queue", ...words, "--data-dir", dataDir)).out;
  const errors = async () =>
    (await checkHealth(engine)).problems.filter(({ severity }) => severity === "error");
  const orders = queue(engine.client(), "orders");
  let [isDown, refunds] = [true, 0];
  const undo = () => (isDown ? Promise.reject(new PermanentFailure("bank is down")) : refunds++);
  orders.work((job) => job.step("charge", () => 1, { undo }).then(() => job.waitFor("packed")), {
    onError: () => undefined,
  });
  await orders.add(null, { id: "a" });
  for await (const { state } of orders.follow("a")) if (state === "delayed") break;

  await run("cancel", "orders", "--state", "delayed", "--yes");
  await expect(orders.result("a")).rejects.toThrow("the job was canceled");
  expect(await errors()).toMatchObject([
    { name: "orders", message: expect.stringContaining("1 job has failed to undo") },
  ]);
  const shown = await run("show", "orders", "a");
  expect(shown).toMatch(/undoing +failed; undo charge has failed 1 time: .*bank is down/);
  expect(shown.trimEnd().split("\n").at(-1)).toMatch(/step +undo charge +failed/);

  isDown = false;
  await run("retry", "orders", "a");
  await expect(orders.result("a")).rejects.toMatchObject({ code: "KEY_NOT_FOUND" });
  expect([refunds, await errors()]).toEqual([1, []]);
});
