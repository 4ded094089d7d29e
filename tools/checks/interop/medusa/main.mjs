/** `npm run faults -- medusa`: runs the shop in this folder in two processes, without Redis. */
import { chmodSync, cpSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import {
  freePort,
  option,
  Program,
  printReport,
  progress,
  ROOT,
  runTool,
  until,
} from "../../../harness/index.ts";
import { Shop, USER } from "./shop.mjs";

const slowMs = 900_000;

await runTool({
  name: "medusa",
  about: `Installs Medusa from npm, and runs it in two processes with Postgres and without Redis. Kills
the host under load. Fails if an event, a session, a cache entry, a schedule or a workflow is lost.`,
  options: { keep: option.path("install into this folder, and keep it", undefined) },
  async main({ keep }) {
    const folder = mkdtempSync(join(tmpdir(), "medusa-"));
    // Postgres may run as another user.
    chmodSync(folder, 0o755);
    const cwd = keep ?? join(folder, "shop");
    await install(cwd);
    const postgres = await startPostgres(join(folder, "postgres"));
    const isPassed = await check(cwd, folder, postgres.url).finally(postgres[Symbol.asyncDispose]);
    if (isPassed) rmSync(folder, { recursive: true });
    else progress(`the logs are in ${folder}`);
    return isPassed;
  },
});

/** Node.js loads this module from its TypeScript source. @param {string} folder */
async function startPostgres(folder) {
  /** @type {typeof import("../../../../bench/peers/postgres-server.ts")} */
  const server = await import(pathToFileURL(join(ROOT, "bench/peers/postgres-server.ts")).href);
  return await server.startPostgres(folder);
}

/** @param {string[]} command @param {ConstructorParameters<typeof Program>[1]} options */
async function run(command, options) {
  const program = new Program(command, options);
  const { status, stdout } = await program.exitWithin(slowMs);
  if (status !== 0) throw new Error(`${command.join(" ")} failed:\n${program.output}`);
  return stdout;
}

/** Installs the packed checkout as a user would. @param {string} cwd */
async function install(cwd) {
  progress("installing Medusa");
  mkdirSync(cwd, { recursive: true });
  cpSync(join(import.meta.dirname, "shop"), cwd, { recursive: true });
  const pack = ["npm", "pack", "--silent", "--ignore-scripts", "--pack-destination", cwd];
  renameSync(join(cwd, (await run(pack, { cwd: ROOT })).trim()), join(cwd, "d-engine.tgz"));
  // Naming the file makes npm replace the copy in a kept folder.
  const flags = ["--ignore-scripts", "--no-audit", "--no-fund"];
  await run(["npm", "install", ...flags, "./d-engine.tgz"], { cwd });
}

/** @param {string} cwd @param {string} folder @param {string} postgresUrl */
async function check(cwd, folder, postgresUrl) {
  /** @type {string[]} */
  const violations = [];
  const redisPort = await freePort();
  createServer((socket) => {
    violations.push("a process has connected to the address of Redis");
    socket.destroy();
  }).listen(redisPort, "127.0.0.1");
  const env = {
    PATH: process.env.PATH,
    HOME: folder,
    NODE_ENV: "production",
    MEDUSA_DISABLE_TELEMETRY: "true",
    DATA_DIR: join(folder, "data"),
    DATABASE_URL: new URL("/postgres?sslmode=disable", postgresUrl).href,
    REDIS_URL: `redis://127.0.0.1:${redisPort}`,
  };
  const medusa = [process.execPath, join(cwd, "node_modules/@medusajs/cli/cli.js")];
  progress("creating the tables and a user");
  await run([...medusa, "db:migrate"], { cwd, env });
  await run([...medusa, "user", "--email", USER.email, "--password", USER.password], { cwd, env });
  const shop = new Shop(medusa, { cwd, env }, folder);
  try {
    const figures = await throughKill(shop);
    violations.push(...(await shop.stop()));
    return printReport({ ...figures, violations });
  } catch (error) {
    return printReport({ violations: [...violations, String(error)] });
  }
}

/** @param {Shop} shop */
async function throughKill(shop) {
  progress("starting two processes");
  // The first to open the directory is the host.
  const [host, guest] = [await shop.start(), await shop.start()];
  await shop.logIn(host);
  await shop.act(host, "remember", "greeting");
  for (const id of ["before", "across"]) {
    await shop.act(host, "begin", id);
    await shop.act(guest, "follow", id);
  }
  await shop.act(host, "approve", "before");
  await guest.program.says(/CHECK onFinish before/);

  progress("creating products, and killing the host meanwhile");
  const atHost = shop.createProducts(host, Number.POSITIVE_INFINITY).catch((error) => {
    if (!host.program.child.killed) throw error;
  });
  const killed = until("20 products", () => shop.products.length >= 20).then(async () => {
    await host.program.kill();
    await shop.createProducts(guest, 20);
  });
  await Promise.all([atHost, killed, shop.createProducts(guest, 40)]);
  const ticks = shop.count("tick");
  await until("the schedule to go on", () => shop.count("tick") >= ticks + 3);

  progress("starting the killed process again");
  const restarted = await shop.start();
  if ((await shop.act(restarted, "recall", "greeting"))?.id !== "greeting")
    throw new Error("the cache has lost its entry");
  await shop.act(restarted, "approve", "across");
  await guest.program.says(/CHECK onFinish across/);
  await shop.createProducts(restarted, 10);
  const events = () => shop.products.map((id) => shop.count(`created ${id}`));
  await until("the event of each product", () => !events().includes(0));
  const repeatedEvents = events().filter((count) => count > 1).length;
  return { products: shop.products.length, repeatedEvents, ticks: shop.count("tick") };
}
