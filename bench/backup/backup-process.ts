/** Hosts a `SharedEngine` that may back up to S3, and counts its requests. */
import { subscribe } from "node:diagnostics_channel";
import type { ClientRequest } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { SharedEngine } from "d-engine";
import { queue } from "d-engine/jobs";
import { answerRequests } from "../asked-process.ts";
import { fillKeys, nthKey, ScratchKeys, stride } from "../load/keys.ts";
import type { BackupAnswer, BackupRequest } from "./backup-requests.ts";

const keys = 10_000;
const steadyStepMs = 10;

let engine: SharedEngine;
let hasBackups = false;
let requests: Record<string, number> = {};
let sentBytes = 0;

subscribe("http.client.request.start", (message) => {
  const { request } = message as { readonly request: ClientRequest };
  requests[request.method] = (requests[request.method] ?? 0) + 1;
  sentBytes += Number(request.getHeader("content-length") ?? 0);
});

answerRequests<BackupRequest, BackupAnswer>(async (request) => {
  [requests, sentBytes] = [{}, 0];
  const [startedMs, cpu] = [performance.now(), process.cpuUsage()];
  const operations = (await execute(request)) ?? 0;
  const { user, system } = process.cpuUsage(cpu);
  const ms = performance.now() - startedMs;
  return { ms, operations, cpuMicros: user + system, requests, sentBytes };
});

async function execute(request: BackupRequest): Promise<number | undefined> {
  if (request.kind === "load") return await load(request);
  if (request.kind === "steady") return await steady(request);
  if (request.kind === "start") {
    Object.assign(process.env, request.variables);
    hasBackups = request.config.backupTo !== "";
    engine = await SharedEngine.start(request.config);
  } else if (request.kind === "fill") {
    const client = engine.client();
    await fillKeys(
      (key, value) => client.put(key, value),
      new ScratchKeys(request.keys),
      request.valueBytes,
    );
  } else if (request.kind === "backUp") {
    await engine.admin.backUp({ full: request.full });
  } else {
    await engine.close();
  }
  return undefined;
}

async function load(request: Extract<BackupRequest, { kind: "load" }>): Promise<number> {
  const { operation, callers, durationMs, valueBytes } = request;
  const client = engine.client();
  const [value, text] = [new Uint8Array(valueBytes), "x".repeat(valueBytes)];
  const jobs = queue<string>(client, "bench");
  const waiting: (() => void)[] = [];
  const worker =
    operation === "job"
      ? jobs.work(() => waiting.shift()?.(), { concurrency: callers })
      : undefined;
  const runJob = () => Promise.all([new Promise<void>((ran) => waiting.push(ran)), jobs.add(text)]);
  const untilMs = performance.now() + durationMs;
  let operations = 0;
  const caller = async (): Promise<void> => {
    while (performance.now() < untilMs) {
      const at = (++operations * stride) % keys;
      await (worker ? runJob() : client.put(nthKey(at), value));
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  await worker?.close();
  // The upload would otherwise be charged to the other subject's turn.
  if (hasBackups) await engine.admin.backUp();
  return operations;
}

async function steady(request: Extract<BackupRequest, { kind: "steady" }>): Promise<number> {
  const { perSecond, durationMs, valueBytes, leaseTtlMs } = request;
  const client = engine.client();
  await using _lease = await client.grantLease(leaseTtlMs);
  const value = new Uint8Array(valueBytes);
  const startedMs = performance.now();
  let operations = 0;
  for (let ms = 0; ms < durationMs; ms = performance.now() - startedMs) {
    const length = Math.floor((ms * perSecond) / 1_000) - operations;
    const put = () => client.put(nthKey((++operations * stride) % keys), value);
    await Promise.all([...Array.from({ length }, put), sleep(steadyStepMs)]);
  }
  return operations;
}
