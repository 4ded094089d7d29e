import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium, type Page } from "playwright-core";

/** The locally installed Chromium; nothing is downloaded. */
const executablePath = ["chromium", "chromium-browser", "google-chrome"]
  .map((name) => spawnSync("which", [name], { encoding: "utf8" }).stdout.trim())
  .find((path) => path !== "");

export const hasChromium = executablePath !== undefined;

/** The directory for screenshots. */
const pictures =
  process.env.D_ENGINE_SCREENSHOTS ?? join(import.meta.dirname, "..", "..", ".tmp", "screenshots");

/** A page in a headless browser with a fresh profile. */
export interface Browser extends AsyncDisposable {
  readonly page: Page;
  /** Page errors and Content Security Policy violations. */
  readonly complaints: readonly string[];
  /** Saves a screenshot. */
  picture(name: string): Promise<void>;
}

export async function openBrowser(flags: readonly string[] = []): Promise<Browser> {
  const profile = mkdtempSync(join(tmpdir(), "chromium-"));
  const context = await chromium.launchPersistentContext(profile, {
    ...(executablePath === undefined ? {} : { executablePath }),
    headless: true,
    viewport: { width: 1_280, height: 800 },
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--no-first-run",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      ...flags,
    ],
  });
  const page = context.pages()[0] ?? (await context.newPage());
  const errors: string[] = [];
  page.on("pageerror", ({ message }) => errors.push(message));
  page.on("console", (message) => {
    // Tests provoke rejected requests on purpose, and the page reports those itself.
    const isRefusal = message.text().startsWith("Failed to load resource");
    if (message.type() === "error" && !isRefusal) errors.push(message.text());
  });
  mkdirSync(pictures, { recursive: true });
  return {
    page,
    complaints: errors,
    picture: async (name) => {
      await page.screenshot({ path: join(pictures, `${name}.png`), fullPage: true });
    },
    async [Symbol.asyncDispose]() {
      await context.close();
      rmSync(profile, { recursive: true, force: true });
    },
  };
}
