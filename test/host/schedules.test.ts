// @group processes quick
import { describe, expect, it, onTestFinished } from "vitest";
import { connect } from "../../src/client/index.ts";
import { type CoordinationClient, schedule } from "../../src/coordination/index.ts";
import { readyEngine } from "./engine-in.ts";

/** Starts a schedule that runs every second, and adds its runs and errors to `seen`. */
function everySecond(client: CoordinationClient, name: string, seen: Set<string>) {
  const job = schedule(client, name, "* * * * * *", () => seen.add(name), {
    onError: (error) => seen.add(`${name}: ${(error as { code: string }).code}`),
    onMissed: () => undefined,
  });
  onTestFinished(() => job.close());
  return job;
}

describe("schedules", () => {
  it("share one watch across an engine's clients, and end with their own client", async () => {
    const engine = await readyEngine({ watchesMax: 1 });
    const seen = new Set<string>();
    const client = engine.client();
    const closed = everySecond(client, "a", seen);
    for (const name of ["b", "c"]) everySecond(engine.client(), name, seen);
    await client.close();
    expect(closed.ended.reason).toMatchObject({ code: "CLOSED" });
    await expect.poll(() => [...seen].sort()).toEqual(["b", "c"]);
  });

  it("run for a user who may read only their own keys", async () => {
    const { auth, address } = await readyEngine({ listen: "127.0.0.1:0" });
    const [user, password] = ["app", "correct horse"];
    await auth.addUser("root", { password });
    await auth.grantRole("root", "root");
    await auth.addUser(user, { password });
    await auth.addRole(user);
    await auth.grantRole(user, user);
    for (const name of ["a", "b"]) {
      await auth.grantPermission(user, "readwrite", { prefix: `_coordination/schedule/${name}/` });
    }
    await auth.enable();
    const client = await connect([address!], { user, password });
    onTestFinished(() => client.close());
    const seen = new Set<string>();
    for (const name of ["a", "b", "c"]) everySecond(client, name, seen);
    await expect.poll(() => [...seen].sort()).toEqual(["a", "b", "c: PERMISSION_DENIED"]);
  });
});
