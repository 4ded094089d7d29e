/**
 * `npm run faults -- costly-requests`: sends the costliest requests of every method to a loopback node, with
 * authentication off, anonymously and as a user. Fails if one blocks the event loop for over 150 ms
 * of CPU time, or raises resident memory by over 20 times `request_bytes_max`. Linux only.
 *
 *   npm run faults -- costly-requests --only "Txn|txn" --repo ../older-checkout
 */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROUTES } from "../../../src/etcd/index.ts";
import * as etcd from "../../../src/wire/proto/etcd.ts";
import * as own from "../../../src/wire/proto/index.ts";
import { cliOf, freePort, NodeProcess, ROOT } from "../../harness/index.ts";
import { largestRequests, storedKeys } from "./largest.mjs";
import { binaryShapes, jsonShapes } from "./shapes.mjs";

// A 2 GHz processor needs 125 ms to admit the largest transaction, which takes one step.
const [turnMsMax, mibMax] = [150, 80];

const { values: options } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    repo: { type: "string", default: ROOT },
  },
});
const address = `127.0.0.1:${await freePort()}`;

/** @returns {Generator<import("./largest.mjs").Request>} */
function* requests() {
  /** @type {import("../../../src/wire/proto/index.ts").DescService[]} */
  const services = [etcd, ...Object.values(own)]
    .flatMap((file) => Object.values(file))
    .filter((value) => value.kind === "service");
  for (const { parent, name, input } of services.flatMap(({ methods }) => methods)) {
    const path = `/${parent.typeName}/${name}`;
    for (const shape of binaryShapes(input)) yield { path, ...shape };
  }
  for (const [route, { input }] of Object.entries(ROUTES)) {
    for (const shape of jsonShapes(input)) yield { path: `/v3${route}`, ...shape };
  }
  yield* largestRequests();
}

/** Resolves to the response. @param {string} path @param {Buffer | string} body */
async function post(path, body, authorization = "") {
  const headers = authorization === "" ? {} : { authorization };
  const signal = AbortSignal.timeout(/watch|observe/.test(path) ? 3_000 : 120_000);
  try {
    const request = { method: "POST", body: new Uint8Array(Buffer.from(body)), headers, signal };
    return await (await fetch(`http://${address}${path}`, request)).text();
  } catch (error) {
    if (signal.aborted) return "still open";
    throw error;
  }
}

/** Resolves to the status of a gRPC call. @param {string} path @param {Buffer} body */
async function call(path, body, authorization = "") {
  const connection = connect(`http://${address}`);
  const stream = connection.request({
    ...{ ":method": "POST", ":path": path, "content-type": "application/grpc" },
    ...(authorization === "" ? {} : { authorization }),
  });
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(body.length, 1);
  let status = "still open";
  for (const event of ["response", "trailers"]) {
    stream.on(event, ({ "grpc-status": code, "grpc-message": text = "" }) => {
      if (code !== undefined) status = `${code} ${decodeURIComponent(text)}`;
    });
  }
  for (const emitter of [stream, connection]) {
    emitter.on("error", (error) => {
      status = String(error);
    });
  }
  if (/Watch|Observe/.test(path)) stream.setTimeout(500, () => stream.close());
  stream.resume().end(Buffer.concat([prefix, body]));
  await new Promise((resolve) => stream.on("close", resolve));
  connection.destroy();
  return status;
}

/** Enables authentication, and resolves to the token of a user who may read and write all keys. */
async function enableUsers() {
  const steps = {
    "user/add": [
      { name: "root", password: "secret" },
      { name: "app", password: "secret" },
    ],
    "role/add": [{ name: "root" }, { name: "all" }],
    "role/grant": [{ name: "all", perm: { permType: 2, key: "AA==", range_end: "AA==" } }],
    "user/grant": [
      { user: "root", role: "root" },
      { user: "app", role: "all" },
    ],
    enable: [{}],
  };
  for (const [route, bodies] of Object.entries(steps)) {
    for (const body of bodies) await post(`/v3/auth/${route}`, JSON.stringify(body));
  }
  const given = await post("/v3/auth/authenticate", '{"name":"app","password":"secret"}');
  return String(JSON.parse(given).token);
}

const directory = mkdtempSync(join(tmpdir(), "costly-requests-"));
const flags = ["--etcd", "true", "--listen", address, "--data-dir", directory];
const started = new NodeProcess(["start", ...flags], {
  cli: cliOf(options.repo),
  execArgs: ["--expose-gc", "--import", new URL("probe-main.mjs", import.meta.url).href],
  hasIpc: true,
});
const node = started.child;
process.on("exit", () => {
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});
process.on("SIGTERM", () => process.exit(2));
node.on("exit", (code, signal) => {
  throw new Error(`the node exited with ${signal ?? code}`);
});

/** @param {"start" | "stop"} message @returns {Promise<Record<"longestMs" | "totalMs" | "mib", number>>} */
async function probe(message) {
  node.send(message);
  return (await once(node, "message"))[0];
}

let hasKeys = false;

/** Resolves to the number of requests that exceeded the limits. @param {string} mode */
async function measureAll(mode, token = "") {
  const only = new RegExp(options.only);
  let failures = 0;
  for (const { path, name, body } of requests()) {
    const title = `${mode}: ${path} ${name}`;
    if (!only.test(title) || /(?:Auth|auth\/)(?:enable|disable)/i.test(path)) continue;
    const isOverStore = name.endsWith("of all keys");
    if (isOverStore && !hasKeys)
      for (const put of storedKeys()) await call(put.path, put.body, token);
    hasKeys ||= isOverStore;
    const bytes = body();
    await probe("start");
    const result = await (path.startsWith("/v3/") ? post : call)(path, bytes, token);
    const { longestMs, totalMs, mib } = await probe("stop");
    const isWithin = longestMs <= turnMsMax && mib <= mibMax;
    if (!isWithin) failures += 1;
    const [turn, total, memory, size] = [longestMs, totalMs, mib, bytes.length / 1024].map(
      Math.round,
    );
    const figures = `${turn} ms\t${total} ms total\t${memory} MiB\t${size} KiB`;
    console.log(
      `${isWithin ? "ok" : "FAIL"}\t${figures}\t${title}\t${result.slice(0, 110).trim()}`,
    );
  }
  return failures;
}

await started.ready();
let failures = await measureAll("open");
const token = await enableUsers();
failures += await measureAll("anonymous");
failures += await measureAll("user", token);
console.log(`${failures} requests exceeded ${turnMsMax} ms or ${mibMax} MiB`);
process.exit(failures === 0 ? 0 : 1);
