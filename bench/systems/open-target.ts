import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { EmbeddedEngine, type EngineClient } from "d-engine";
import { connect } from "d-engine/client";
import { Etcd3 } from "etcd3";
import type * as Server from "../../src/member/server/index.ts";
import { ROOT } from "../../tools/harness/index.ts";
import { keyBytes, type Put } from "../load/keys.ts";
import type { Operation } from "../load/load.ts";
import { oneByteString, RawLimit } from "../raw/raw-limit.ts";
import { RawLog } from "../raw/raw-log.ts";
import type { Target } from "./load-requests.ts";

const readyTimeoutMs = 60_000;
/** Generous, so that calls do not time out on a busy machine. */
const callTimeoutMs = 30_000;

export type ReadLevel = Exclude<Operation, "put" | "local">;

/** An opened target. Reads resolve with `undefined` for a missing key. */
export interface Opened {
  readonly put: Put;
  readonly read: (key: Uint8Array, level: ReadLevel) => Promise<unknown>;
  readonly readLocal?: (key: Uint8Array) => Uint8Array | undefined;
  /** Set only for d-engine targets, which also support watches. */
  readonly client?: EngineClient;
  /** Whether another process does the work. */
  readonly isRemote: boolean;
  readonly leaderId: () => Promise<number | undefined>;
  readonly close: () => Promise<void>;
}

export function openTarget(target: Target, valueBytes: number): Promise<Opened> {
  switch (target.kind) {
    case "raw":
      return openRaw(target, valueBytes);
    case "member":
      return openMember(target);
    case "client":
      return openClient(target.endpoints);
    case "etcd3":
      return openEtcd(target.endpoint);
  }
}

async function openRaw(
  { folder, segmentBytes }: Extract<Target, { kind: "raw" }>,
  valueBytes: number,
): Promise<Opened> {
  const log = await RawLog.create(join(folder, "raw"), segmentBytes);
  const limit = new RawLimit(log, { keyBytes, valueBytes });
  return {
    put: (key, value) => limit.put(key, value),
    read: (key) => Promise.resolve(limit.copyOf(oneByteString(key))),
    readLocal: (key) => limit.get(oneByteString(key)),
    isRemote: false,
    leaderId: async () => undefined,
    close: () => log.close(),
  };
}

async function openMember({
  kind: _,
  isServer = false,
  ...member
}: Extract<Target, { kind: "member" }>): Promise<Opened> {
  const engine = await EmbeddedEngine.start({ ...member, requestTimeoutMs: callTimeoutMs });
  if (isServer) await tuneRuntime();
  const client = engine.client();
  return {
    ...operationsOf(client),
    readLocal: (key) => client.getLocal(key),
    isRemote: false,
    leaderId: async () => engine.leaderInfo?.leaderId,
    close: () => engine.close(),
  };
}

async function openClient(endpoints: readonly string[]): Promise<Opened> {
  const client = await connect(endpoints, { readyTimeoutMs, timeoutMs: callTimeoutMs });
  return {
    ...operationsOf(client),
    isRemote: true,
    leaderId: () => client.getLeaderId(),
    close: () => client.close(),
  };
}

function operationsOf(client: EngineClient): Pick<Opened, "put" | "read" | "client"> {
  return {
    client,
    put: (key, value) => client.put(key, value),
    read: (key, level) => client.get(key, readOptions[level]),
  };
}

const readOptions = {
  linearizable: { consistency: "linearizable" },
  lease: { consistency: "lease" },
  eventual: { consistency: "eventual" },
} as const;

/** etcd has no lease reads: its leader confirms every linearizable read with a quorum. */
async function openEtcd(endpoint: string): Promise<Opened> {
  const client = new Etcd3({ hosts: endpoint, dialTimeout: readyTimeoutMs });
  const buffers = new Map<Uint8Array, Buffer>();
  const bufferOf = (bytes: Uint8Array): Buffer => {
    const known = buffers.get(bytes) ?? Buffer.from(bytes);
    buffers.set(bytes, known);
    return known;
  };
  const kv = client.kv;
  return {
    put: (key, value) => kv.put({ key: bufferOf(key), value: Buffer.from(value.buffer) }),
    read: (key, level) =>
      kv
        .range({ key: bufferOf(key), serializable: level === "eventual" })
        .then(({ kvs }) => kvs[0]?.value),
    isRemote: true,
    leaderId: async () => undefined,
    close: async () => client.close(),
  };
}

/** Sets V8's flags as `d-engine start` does. `lib/` does not export this, so load its one module. */
async function tuneRuntime(): Promise<void> {
  const module = pathToFileURL(join(ROOT, "packages/server/dist/runtime-tuning.js"));
  ((await import(module.href)) as Pick<typeof Server, "tuneRuntime">).tuneRuntime();
}
