import { expect, it, onTestFinished } from "vitest";
import { connect } from "../../src/client/index.ts";
import { runScheduleNow, schedule } from "../../src/coordination/index.ts";
import { checkHealth } from "../../src/host/console.ts";
import { queue } from "../../src/jobs/index.ts";
import { readyEngine } from "../host/engine-in.ts";
import { testEngine } from "../jobs/engine-bed.ts";

async function outages(source: Parameters<typeof checkHealth>[0]): Promise<string[]> {
  const { problems } = await checkHealth(source);
  return problems
    .flatMap(({ area, name, message }) => {
      const state = /in this process (has stopped|cannot work)/.exec(message)?.[1];
      return state === undefined ? [] : `${area} ${name} ${state}`;
    })
    .sort();
}

it("reports a worker that has stopped, until it is closed or replaced", async () => {
  const { engine, client } = await testEngine();
  const [jobs, key] = [queue(client, "q"), "_coordination/jobs/q/live/config"];
  const workers = [jobs.work(() => 1), jobs.work(() => 1)];
  await client.put(key, "not JSON");
  for (const { closed } of workers)
    expect(await closed).toMatchObject({ code: "INVALID_RESPONSE" });
  await client.delete(key);
  await workers[0]!.close();
  expect(await outages(engine)).toEqual(["jobs q has stopped"]);
  jobs.work(() => 1);
  schedule(client, "s", "0 0 * * *", () => 1);
  await client.close();
  expect(await outages(engine)).toEqual([]);
});

it("reports a schedule that has stopped, even right after another warning", async () => {
  const { engine, client, warnings } = await testEngine();
  const rare = schedule(client, "s", "0 0 29 2 *", () => Promise.reject(Object.create(null)));
  await expect.poll(() => client.get("_coordination/schedule/s/record")).toBeDefined();
  await runScheduleNow(client, "s");
  await expect.poll(() => client.get("_coordination/schedule/s/run")).toBeUndefined();
  await client.put("_coordination/schedule/s/record", "damaged");
  await expect.poll(() => outages(engine)).toEqual(["schedule s has stopped"]);
  expect(warnings).toEqual([
    expect.stringMatching(/an object without a message/),
    expect.stringMatching(/stopped because/),
  ]);
  await rare.close();
  expect(await outages(engine)).toEqual([]);
});

it("outlasts a schedule's onError that rejects", async () => {
  const { client, warnings } = await testEngine();
  const fail = () => Promise.reject(new Error("down"));
  schedule(client, "s", "0 0 29 2 *", fail, { onError: fail });
  await expect.poll(() => client.get("_coordination/schedule/s/record")).toBeDefined();
  await runScheduleNow(client, "s");
  await expect.poll(() => client.get("_coordination/schedule/s/run")).toBeUndefined();
  expect(warnings).toEqual([expect.stringMatching(/its callback threw Error: down/)]);
});

it.each(["role", "token"])(
  "continues a worker and a schedule once their %s is back",
  async (what) => {
    const engine = await readyEngine({ listen: "127.0.0.1:0" });
    const { auth } = engine;
    for (const user of ["root", "app"]) {
      await auth.addUser(user);
      await auth.grantRole(user, "root");
    }
    await auth.createToken("root", "t");
    let token = await auth.createToken("app", "t");
    await auth.enable();
    const client = await connect([engine.address!], { token: () => token });
    onTestFinished(() => client.close());
    const local = engine.client();
    const jobs = queue(local, "q");
    queue(client, "q").work(() => "done");
    schedule(client, "s", "0 0 29 2 *", () => 1, { onError: () => undefined });
    const bothWork = async () => {
      expect(await jobs.result((await jobs.add(1)).id)).toBe("done");
      await expect.poll(() => local.get("_coordination/schedule/s/record")).toBeDefined();
      expect(await runScheduleNow(local, "s")).toMatchObject({ started: true });
      await expect.poll(() => local.get("_coordination/schedule/s/run")).toBeUndefined();
    };
    await bothWork();
    await (what === "role" ? auth.revokeRole("app", "root") : auth.deleteToken("app", "t"));
    await expect
      .poll(() => outages(client))
      .toEqual(["jobs q cannot work", "schedule s cannot work"]);
    if (what === "role") await auth.grantRole("app", "root");
    else token = await auth.createToken("app", "new");
    await bothWork();
    await expect.poll(() => outages(client)).toEqual([]);
  },
);
