// @group interop
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { build } from "rolldown";
import { describe, expect, it, onTestFinished } from "vitest";
import { freePort, ROOT as root } from "../../harness/index.ts";
import { runTool } from "./run-tool.ts";

const timeoutMs = 600_000; // the machine may be busy

describe("a program bundled into one file", () => {
  it(
    "runs an engine with its console and etcd API, and explains why threads are unavailable",
    async () => {
      // Inside the checkout, "d-engine" is the packed build.
      mkdirSync(join(root, ".tmp"), { recursive: true });
      const sources = mkdtempSync(join(root, ".tmp", "one-file-"));
      onTestFinished(() => rmSync(sources, { recursive: true, force: true }));
      const main = join(sources, "main.mjs");
      writeFileSync(
        main,
        `import { EmbeddedEngine, SharedEngine, ThreadedEngine } from "d-engine";
        import { queue } from "d-engine/jobs";
        const engine = await EmbeddedEngine.start("./embedded");
        await engine.client().put("k", "v");
        console.log(await engine.client().getString("k"));
        await engine.close();
        const adminListen = "127.0.0.1:${await freePort()}";
        for (const start of [
          () => EmbeddedEngine.start({ dataDir: "./embedded", adminListen }),
          () => EmbeddedEngine.start({ dataDir: "./embedded", listen: adminListen, etcd: true }),
          () => ThreadedEngine.start("./threaded"),
          async () => queue(engine.client(), "q").work("./handler.mjs"),
        ]) await start().then(
          (started) => started.close().then(() => console.log("ran")),
          ({ code, message }) => console.log(code, message),
        );
        const logger = { info() {}, warn: (message) => console.log(message), error() {} };
        const member = await SharedEngine.start("./member", { listen: adminListen, logger });
        console.log((await member.client().put("k", "v")).revision);
        await member.close();`,
      );
      const folder = mkdtempSync(join(tmpdir(), "one-file-"));
      onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
      const file = join(folder, "main.mjs");
      await build({
        input: main,
        platform: "node",
        tsconfig: false,
        output: { file, format: "esm" },
      });
      const printed = await runTool(process.execPath, [file], { cwd: dirname(file) });
      expect(printed.split("\n")).toEqual([
        "v",
        "ran",
        "ran",
        expect.stringMatching(/^INVALID_REQUEST a threaded engine .* mark d-engine as external/),
        expect.stringMatching(/^INVALID_REQUEST work: .* mark d-engine as external/),
        expect.stringMatching(/^the engine runs on the application's thread.* inThread: false/),
        "1",
        "",
      ]);
    },
    timeoutMs,
  );
});
