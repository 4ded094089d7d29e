// @group processes
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { expect, it, onTestFinished } from "vitest";
import { freePort } from "../../tools/harness/index.ts";
import { engineIn, readyEngine, temporaryDirectory } from "./engine-in.ts";

it("lets a new member's own calls wait until it has copied the users", async () => {
  const clusterSecret = "a-secret-for-this-test-only";
  const first = await readyEngine({ listen: `127.0.0.1:${await freePort()}`, clusterSecret });
  await first.auth.addUser("root", { password: "correct horse" });
  await first.auth.grantRole("root", "root");
  await first.auth.enable();
  // The leader cannot replicate until the proxy listens on the advertised port.
  const [port, proxyPort] = [await freePort(), await freePort()];
  const [listen, advertise] = [`127.0.0.1:${port}`, `127.0.0.1:${proxyPort}`];
  await first.admin.addMember({ id: 2, address: advertise });
  const settings = { nodeId: 2, listen, advertise, join: first.address, clusterSecret };
  const second = await engineIn(temporaryDirectory(), settings);
  const calls = (timeoutMs: number) => [
    second.client().put("key", "1", { timeoutMs }),
    second.auth.addRole(`role-${timeoutMs}`, { timeoutMs }),
  ];

  const patient = Promise.all(calls(20_000));
  await Promise.allSettled(calls(200));
  const proxy = createServer((socket) => {
    pipeline(socket, connect(port, "127.0.0.1"), socket, () => undefined);
  }).listen(proxyPort, "127.0.0.1");
  onTestFinished(() => void proxy.close());

  await patient;
  expect(await first.client().getString("key")).toBe("1");
});
