// @group processes
import { expect, it } from "vitest";
import { runCli } from "../../../src/cli/run-cli.ts";
import { startKvServer } from "../../client/kv-server.ts";
import { startContractServer } from "../../server/contract-server.ts";
import { capture } from "../captured-io.ts";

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
