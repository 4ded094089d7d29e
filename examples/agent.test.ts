// @group interop
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { hasChromium, openBrowser } from "../test/host/chromium.ts";
import { freePort, spawnScript } from "../tools/harness/index.ts";

const fileOf = (name: string) => join(import.meta.dirname, "agent", name);

it("examples/agent has under 100 lines", () => {
  const source = ["main.mjs", "page.html"].map((name) => readFileSync(fileOf(name), "utf8"));
  expect(source.join("").split("\n").length).toBeLessThan(100);
});

it("examples/agent shows each answer once, through a reload, a killed worker and a killed server", async ({
  skip,
}) => {
  skip(!hasChromium, "needs Chromium");
  const [directory, port] = [mkdtempSync(join(tmpdir(), "agent-")), await freePort()];
  const start = async () => {
    const server = spawnScript({ script: fileOf("main.mjs"), args: [directory, String(port)] });
    // The worker shares the server's pipes, and exits with it.
    const closed = once(server, "close");
    await once(server.stdout!, "data");
    return async () => void (server.kill("SIGKILL") && (await closed));
  };
  let kill = await start();
  onTestFinished(async () => {
    await kill();
    rmSync(directory, { recursive: true });
  });
  await using browser = await openBrowser();
  const { page } = browser;
  const text = async () => (await page.textContent("pre"))!;
  const pidOfAnswer = async () => Number([...(await text()).matchAll(/Worker (\d+)/g)].at(-1)![1]);
  const withoutPids = async () => (await text()).replaceAll(/Worker \d+/g, "Worker");
  const shown = () => expect.poll(withoutPids, { interval: 20, timeout: 40_000 });
  let [expected, messages] = ["", -1];
  const ask = async (word: string, interrupt: () => Promise<unknown>) => {
    const question = Array.from({ length: 20 }, (_, at) => word + at).join(" ");
    messages += 2;
    expected += `\n\n> ${question}\nWorker has read ${messages} messages. You wrote: ${question}`;
    await page.fill("input", question);
    await page.click("button");
    await shown().toContain(`You wrote: ${word}0`);
    await interrupt();
    await shown().toBe(expected);
  };

  await page.goto(`http://127.0.0.1:${port}`);
  await ask("<b>é", () => page.reload());
  const first = await pidOfAnswer();
  await ask("worker", async () => process.kill(first, "SIGKILL"));
  expect(await pidOfAnswer()).not.toBe(first);
  await ask("server", async () => {
    await kill();
    kill = await start();
  });
  await page.reload();
  await shown().toBe(expected);
  expect(browser.complaints).toEqual([]);
}, 120_000);
