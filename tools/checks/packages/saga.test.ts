// @group interop
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { ended } from "../../../test/host/shared-processes.ts";
import { ROOT } from "../../harness/index.ts";
import { packRoot } from "./pack-root.ts";
import { runTool } from "./run-tool.ts";
import { userEnvironment } from "./user-environment.ts";

const env = userEnvironment();

/** The test plays the services that the steps call, so each step runs until the test responds. */
const shop = (addedStep: string) => `
import { once } from "node:events";
import { SharedEngine } from "d-engine";
import { queue } from "d-engine/jobs";

const engine = await SharedEngine.start("./data");
const orders = queue(engine.client(), "orders");

const call = (service) => async ({ idempotencyKey, attempt }) => {
  process.send({ text: service + " " + attempt, idempotencyKey });
  const [response] = await once(process, "message");
  if (response.error) throw new Error(response.error);
  return response.value;
};

const worker = orders.work(async (job) => {
  const receipt = await job.step("charge", call("charge"), { attempts: 5 });
  ${addedStep}
  try {
    await job.step("ship", call("ship"), { attempts: 3, timeoutMs: 60_000 });
  } catch (error) {
    await job.step("refund", call("refund " + receipt), { attempts: 20 });
    throw error;
  }
}, { onError() {} });

process.once("SIGTERM", async () => {
  const closing = worker.close();
  process.send({ text: "closing" });
  await closing;
  await engine.close();
  process.disconnect();
});
// The kill costs one attempt, so the deploy and the failures of steps must cost none.
await orders.add(500, { id: "order", attempts: 2, backoff: { fixedMs: 10 } });
console.log("ready");
`;

const report = `
import { SharedEngine } from "d-engine";
import { queue } from "d-engine/jobs";

const engine = await SharedEngine.start("./data");
const orders = queue(engine.client(), "orders");
const error = await orders.result("order").catch((error) => error.cause.message);
const { state, attempts } = await orders.get("order");
console.log(JSON.stringify({ state, attempts, error }));
await engine.close();
`;

interface Effect {
  readonly text: string;
  readonly idempotencyKey?: string;
}

async function installProject(): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "saga-"));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  writeFileSync(join(cwd, "package.json"), '{ "private": true }');
  writeFileSync(join(cwd, "shop.mjs"), shop(""));
  writeFileSync(join(cwd, "report.mjs"), report);
  await runTool("npm", ["install", "--offline", await packRoot(ROOT, cwd)], { cwd, env });
  return cwd;
}

async function startShop(cwd: string, name: string, effects: Effect[]): Promise<ChildProcess> {
  const child = fork("shop.mjs", {
    cwd,
    env,
    execArgv: [],
    stdio: ["ignore", "pipe", "inherit", "ipc"],
  });
  onTestFinished(async () => void (await ended(child, "SIGKILL")));
  child.on("message", (one: Effect) => effects.push({ ...one, text: `${name}: ${one.text}` }));
  let printed = "";
  child.stdout!.on("data", (chunk) => (printed += chunk));
  await expect.poll(() => printed).toBe("ready\n");
  return child;
}

it("an installed saga repeats only the killed step, and keeps its keys through a deploy", async () => {
  const cwd = await installProject();
  const effects: Effect[] = [];
  const expected: string[] = [];
  const expectNext = async (text: string) => {
    expected.push(text);
    await expect.poll(() => effects.map((one) => one.text)).toEqual(expected);
  };

  const host = await startShop(cwd, "host", effects);
  await expectNext("host: charge 1");
  const guest = await startShop(cwd, "guest", effects);
  await ended(host, "SIGKILL");
  await expectNext("guest: charge 1");
  guest.send({ value: "receipt-7" });
  await expectNext("guest: ship 1");

  writeFileSync(join(cwd, "shop.mjs"), shop('await job.step("mail", call("mail " + receipt));'));
  const deployed = await startShop(cwd, "deployed", effects);
  const exit = ended(guest, "SIGTERM");
  await expectNext("guest: closing");
  guest.send({ error: "no courier" });
  expect(await exit).toBe(0);

  // A step without `attempts` gets the attempt of the job.
  await expectNext("deployed: mail receipt-7 2");
  deployed.send({});
  for (const call of ["ship 2", "ship 3", "refund receipt-7 1"]) {
    await expectNext(`deployed: ${call}`);
    deployed.send({ error: "unavailable" });
  }
  await expectNext("deployed: refund receipt-7 2");
  deployed.send({});

  expect(JSON.parse(await runTool(process.execPath, ["report.mjs"], { cwd, env }))).toEqual({
    state: "failed",
    attempts: 2,
    error: 'step "ship" failed after 3 attempts: unavailable',
  });
  expect(await ended(deployed, "SIGTERM")).toBe(0);
  await expectNext("deployed: closing");
  const keys = effects.flatMap(({ idempotencyKey }) => idempotencyKey ?? []);
  const [charge, ship, mail, refund] = new Set(keys);
  expect(keys).toEqual([charge, charge, ship, mail, ship, ship, refund, refund]);
}, 600_000);
