// @group interop
import { mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { hasChromium } from "../../../test/host/chromium.ts";
import { guideLine, liveThrough } from "./app-life.ts";
import { ExampleApp } from "./example-app.ts";

it("examples/next works with pnpm, from development to its second deploy", async ({ skip }) => {
  skip(!hasChromium, "needs Chromium");
  const app = await ExampleApp.install("next", "pnpm");
  const included = guideLine("  outputFileTracingIncludes");
  app.edit("next.config.mjs", included, included.replace("[", '["./dist/*.mjs", '));
  const route = "app/orders/route.ts";
  app.edit(route, "import", 'import { after } from "next/server"; import');
  app.edit(
    route,
    "return Response.json({ id })",
    `after(async () => {
      await new Promise((resolve) => setTimeout(resolve, 2_000));
      console.log("afterwards", (await orders.get(id))?.state);
    });
    return Response.json({ id })`,
  );
  const stopped = await liveThrough(app, {
    shop: "shop.ts",
    develop: "node node_modules/next/dist/bin/next dev --hostname 127.0.0.1",
    start: "node .next/standalone/server.js",
    exitCode: 143,
  });
  expect(stopped.output()).toContain("afterwards waiting");

  // The output must do without the project's own packages.
  mkdirSync(join(app.folder, "srv"));
  renameSync(join(app.folder, ".next/standalone"), join(app.folder, "srv/shop"));
  rmSync(join(app.folder, "node_modules"), { recursive: true });
  const dataDir = join(app.folder, "data");
  const host = await app.serve("node srv/shop/server.js", { DATA_DIR: dataDir });
  await host.prints("resized in a thread");
  const status = guideLine("node node_modules/d-engine").replace("/var/lib/shop", dataDir);
  expect(await app.run(status, { cwd: join(app.folder, "srv/shop") })).toContain("orders");

  // Outside `.next`, only a variable of Next.js shows that a deploy will replace this folder.
  const misplaced = await app.serve("node srv/shop/server.js");
  await misplaced.prints("D_ENGINE_DATA_DIR");
  await misplaced.stop("SIGKILL");

  const guest = await app.serve("node srv/shop/server.js", { DATA_DIR: dataDir });
  const visit = async ({ url }: typeof host) =>
    (await fetch(`${url}/visits`, { method: "POST" })).json();
  expect([await visit(host), await visit(guest)]).toEqual([{ visits: 1 }, { visits: 2 }]);
  await host.stop("SIGKILL");
  expect(await visit(guest)).toEqual({ visits: 3 });
  await guest.prints("tidying up");
  const runs = (host.output() + guest.output()).match(/tidying up.*/g)!;
  expect(new Set(runs).size).toBe(runs.length);
}, 600_000);
