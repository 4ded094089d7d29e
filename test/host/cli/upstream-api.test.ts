import { expect, it } from "vitest";
import { startKvServer } from "../../../client/test/kv-server.js";
import { startContractServer } from "../../../server/test/contract-server.js";
import { runCli } from "../../src/cli/run-cli.js";
import { capture } from "../captured-io.js";

it("the CLI works with a server that implements only the upstream d-engine API, and reports unsupported features", async () => {
  await using kv = await startKvServer();
  await using server = await startContractServer(kv.node);
  const run = async (...args: readonly string[]) => {
    const { io, result } = capture();
    const code = await runCli([...args, "--endpoints", server.address], io);
    const { out, err } = result();
    return { code, out, err };
  };
  expect(await run("put", "k", "v")).toEqual({ code: 0, out: "ok\n", err: "" });
  expect(await run("get", "k")).toEqual({ code: 0, out: "v\n", err: "" });
  expect(await run("scan")).toEqual({ code: 0, out: "k\tv\n", err: "" });
  expect(await run("delete", "k")).toEqual({
    code: 0,
    out: "ok; the server does not tell whether the key existed\n",
    err: "",
  });
  expect(await run("get", "k")).toMatchObject({ code: 3, out: "" });
  expect(await run("get", "k", "--prefix")).toMatchObject({
    out: "",
    err: expect.stringContaining("implements only the upstream d-engine API"),
  });
});
