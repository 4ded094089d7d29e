// @group interop
import { it } from "vitest";
import { hasChromium } from "../../../test/host/chromium.ts";
import { liveThrough } from "./app-life.ts";
import { ExampleApp } from "./example-app.ts";

it("examples/sveltekit works from development to its second deploy", async ({ skip }) => {
  skip(!hasChromium, "needs Chromium");
  await liveThrough(await ExampleApp.install("sveltekit", "npm"), {
    shop: "src/shop.server.ts",
    develop: "node node_modules/vite/bin/vite.js dev --host 127.0.0.1 --port $PORT",
    start: "node build",
    exitCode: 0,
  });
}, 600_000);
