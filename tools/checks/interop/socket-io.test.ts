// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect, it, onTestFinished } from "vitest";
import { hasChromium, openBrowser } from "../../../test/host/chromium.ts";
import { freePorts, Program } from "../../harness/index.ts";
import { reportSkipped } from "./foreign-client.ts";

if (!hasChromium) reportSkipped("Socket.IO in a browser", "no chromium (Debian: chromium)");

const timeout = 120_000;
const shows = (page: Page, line: string) =>
  page.getByText(line, { exact: true }).first().waitFor({ timeout });

async function say(page: Page, line: string): Promise<void> {
  await page.getByLabel("Message").fill(line);
  await page.getByLabel("Message").press("Enter");
}

it.skipIf(!hasChromium)(
  "lets two browsers on different processes chat through a takeover",
  { timeout },
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "socket-io-"));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const ports = await freePorts(3);
    const script = join(import.meta.dirname, "socket-io-main.mjs");
    const start = (at: number) => new Program([process.execPath, script, folder, `${ports[at]}`]);
    await using host = await start(0).says(/listening/);
    await using first = start(1);
    await using second = start(2);
    await using browser = await openBrowser();
    const [ann, bob] = [browser.page, await browser.page.context().newPage()];
    await Promise.all([first.says(/listening/), second.says(/listening/)]);
    await ann.goto(`http://127.0.0.1:${ports[1]}`);
    await bob.goto(`http://127.0.0.1:${ports[2]}`);
    await Promise.all([shows(ann, "connected"), shows(bob, "connected")]);
    const chat = async (when: string) => {
      await say(ann, `hello, ${when}`);
      await shows(bob, `hello, ${when}`);
      await say(bob, `hi, ${when}`);
      await shows(ann, `hi, ${when}`);
    };

    await chat("before");
    await host.kill();
    await Promise.all([shows(ann, "gap"), shows(bob, "gap")]);
    await chat("after");

    // On a busy machine, a takeover may leave more than one gap.
    const linesOf = (page: Page) => page.locator("li", { hasNotText: "gap" }).allTextContents();
    expect(await linesOf(ann)).toEqual(["connected", "hi, before", "hi, after"]);
    expect(await linesOf(bob)).toEqual(["connected", "hello, before", "hello, after"]);
    expect([browser.complaints, first.stderr, second.stderr]).toEqual([[], "", ""]);
  },
);
