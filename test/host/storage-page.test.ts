// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../../src/index.ts";
import { type Browser, hasChromium, openBrowser } from "./chromium.ts";

const markup = "<img src=x onerror=alert(1)>";

describe.skipIf(!hasChromium)("the Storage and Keys tabs (needs Chromium)", () => {
  let dataDir: string;
  let engine: EmbeddedEngine;
  let browser: Browser;
  const open = (hash: string) => browser.page.goto(`http://${engine.adminAddress}/#${hash}`);
  const link = (name: string) => browser.page.getByRole("link", { name, exact: true });
  const hash = () => decodeURIComponent(new URL(browser.page.url()).hash);

  beforeAll(async () => {
    dataDir = mkdtempSync(join(tmpdir(), "storage-page-"));
    engine = await EmbeddedEngine.start({ dataDir, adminListen: "127.0.0.1:0", console: "full" });
    const client = engine.client();
    for (const key of ["pictures/a", "pictures/b", "pictures/b", "pictures/b", "pages/a"]) {
      await client.put(`cache/${key}`, "x".repeat(1_000_000));
    }
    await client.put("cache/session", "1", { ttlMs: 600_000 });
    await client.put(`${markup}/key`, "1");
    await client.put(Uint8Array.of(0xff, 0x2f, 0x61), "binary");
    await client.put(
      `_coordination/jobs/${encodeURIComponent(markup)}/completed/1`,
      "x".repeat(9_000),
    );
    browser = await openBrowser();
  }, 120_000);

  afterAll(async () => {
    await browser?.[Symbol.asyncDispose]();
    await engine?.close();
    rmSync(dataDir, { recursive: true, force: true });
  });

  /** Takes screenshots for a desk and a phone, and checks that the page fits both. */
  async function pictures(name: string): Promise<void> {
    const { page } = browser;
    for (const width of [375, 1_280]) {
      await page.setViewportSize({ width, height: 800 });
      await browser.picture(`${name}-${width}`);
      expect(await page.evaluate("document.documentElement.scrollWidth - innerWidth")).toBe(0);
    }
    expect([await page.locator("main img").count(), browser.complaints]).toEqual([0, []]);
  }

  it("leads from the size of the directory to the largest key", async () => {
    const { page } = browser;
    await open("storage");
    await page.locator(".parts li", { hasText: /^History1.9 MiB/ }).waitFor();
    expect(await link(markup).getAttribute("href")).toBe(`#queues/${encodeURIComponent(markup)}`);
    await pictures("storage");
    await link("cache/").click();
    await link("cache/pictures/").click();
    expect(hash()).toBe("#storage?prefix=cache/pictures/");
    await link("cache/pictures/a").click();
    await page.getByRole("heading", { name: "cache/pictures/a" }).waitFor();
  });

  it("browses folders by keyboard, with URLs, live counts and expiry", async () => {
    const { page } = browser;
    await open("keys");
    await link(`${markup}/`).waitFor();
    await link("cache/").press("Enter");
    await page.locator("tr", { hasText: /^session.*in 10 min/ }).waitFor();
    await engine.client().put("cache/pictures/c", "1");
    await page.locator("tr", { hasText: /^pictures\/3 keys/ }).waitFor();
    await page.getByRole("button", { name: "cache/session" }).press("Enter");
    expect(hash()).toBe("#keys?prefix=cache/&key=cache/session");
    await page.reload();
    await page.locator("dl", { hasText: /Expires20\d\d-/ }).waitFor();
    await pictures("folders");
    await link("All keys").click();
    await link("\\xff/").click();
    await page.reload();
    await page.locator("tr", { hasText: "binary" }).waitFor();
  });

  it("compacts only after asking", async () => {
    const { page } = browser;
    await open("storage");
    await page.getByRole("button", { name: "Compact…" }).click();
    await page.getByRole("button", { name: "Cancel" }).click();
    await page.getByRole("button", { name: "Compact…" }).click();
    expect((await engine.admin.space()).historyBytes).toBeGreaterThan(2_000_000);
    await page.getByRole("button", { name: "Compact", exact: true }).click();
    await page.getByText(/The directory took .* and now takes [56]\.\d MiB/).waitFor();
    await page.getByRole("heading", { name: /The data directory takes [56]\.\d MiB/ }).waitFor();
  });
});
