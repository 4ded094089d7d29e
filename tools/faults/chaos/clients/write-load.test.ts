// @group processes quick
import { EmbeddedEngine } from "d-engine";
import { expect, it } from "vitest";
import { WriteLoad } from "./write-load.ts";

it.each([false, true])("notices a lost write that was overwritten later: %s", async (loses) => {
  await using engine = await EmbeddedEngine.startInMemory();
  const client = engine.client();
  const put = (key: string, value: string) =>
    loses && value === "0" ? Promise.resolve() : client.put(key, value);
  const load = new WriteLoad("load", { put, pages: client.pages.bind(client) }, 0);
  load.start(1);
  await load.writes(201);
  await load.stop();
  expect(await load.findLost()).toEqual(
    loses ? [expect.stringContaining("load/0/0 has version")] : [],
  );
});
