// @group processes quick
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { SharedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { Program } from "../../tools/harness/index.ts";
import { scratchFolder } from "./engine-processes.ts";

const script = join(import.meta.dirname, "steps-worker.mjs");

function shop() {
  const folder = scratchFolder();
  const [dataDir, backupTo] = [join(folder, "data"), join(folder, "backups")];
  const settings = { dataDir, backupTo, restoreIfEmpty: true, segmentBytes: 4 * 1024 * 1024 };
  const worker = (mode = "healthy") =>
    new Program([process.execPath, script, JSON.stringify(settings), mode]);
  return { settings, worker };
}

const effectsOf = ({ stdout }: Program) => stdout.match(/^(?:charge|pack|ship).*/gm);

it.each(["host", "guest"])(
  "a job continues at its step in another process when its worker, a %s, is killed",
  async (role) => {
    const { settings, worker } = shop();
    await using _host = role === "guest" ? await SharedEngine.start(settings) : undefined;
    await using first = await worker("stuck").says(new RegExp(`^${role}$`, "m"));
    await using web = await SharedEngine.start(settings);
    const orders = queue(web.client(), "orders");
    const { id } = await orders.add(null, { backoff: { fixedMs: 0 } });
    await first.says(/^pack/m);
    await using second = await worker().says(/^guest$/m);

    await first.kill();
    await orders.send(id, "address", "Oslo");
    expect(await orders.result(id)).toBe(`receipt of ${first.pid}`);
    await second.says(/^ship/m);
    const [, pack] = effectsOf(first)!;
    expect([effectsOf(first), effectsOf(second)]).toEqual([
      ["charge", pack],
      [pack, "ship to Oslo"],
    ]);
  },
);

it("a waiting job continues from the backup when its machine is lost", async () => {
  const { settings, worker } = shop();
  await using first = await worker().says(/^host$/m);
  {
    await using web = await SharedEngine.start({ ...settings, mayHost: false });
    const orders = queue(web.client(), "orders");
    await orders.add(null, { id: "a" });
    for await (const { state } of orders.follow("a")) if (state === "delayed") break;
    await web.admin.backUp();
  }
  await first.kill();
  rmSync(settings.dataDir, { recursive: true });

  await using second = await worker().says(/^host$/m);
  await using web = await SharedEngine.start(settings);
  const orders = queue(web.client(), "orders");
  expect(await orders.send("a", "address", "Oslo")).toBe(true);
  expect(await orders.result("a")).toBe(`receipt of ${first.pid}`);
  await second.says(/^ship/m);
  expect(effectsOf(second)).toEqual(["ship to Oslo"]);
});
