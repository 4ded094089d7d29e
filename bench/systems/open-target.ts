import { EmbeddedEngine, type EngineClient } from "d-engine";
import { connect } from "d-engine/client";
import { Etcd3 } from "etcd3";
import { tuneRuntime } from "../../src/member/server/runtime-tuning.ts";
import type { Put } from "../load/keys.ts";
import type { Target } from "./load-requests.ts";

const readyTimeoutMs = 60_000;
/** Generous, so that calls do not time out on a busy machine. */
const callTimeoutMs = 30_000;

/** An opened target. Reads are linearizable, and resolve with `undefined` for a missing key. */
export interface Opened {
  readonly put: Put;
  readonly read: (key: Uint8Array) => Promise<unknown>;
  readonly leaderId: () => Promise<number | undefined>;
  readonly close: () => Promise<void>;
}

export function openTarget(target: Target): Promise<Opened> {
  switch (target.kind) {
    case "member":
      return openMember(target);
    case "client":
      return openClient(target.endpoints);
    case "etcd3":
      return openEtcd(target.endpoint);
  }
}

async function openMember({
  kind: _,
  ...member
}: Extract<Target, { kind: "member" }>): Promise<Opened> {
  const engine = await EmbeddedEngine.start({ ...member, requestTimeoutMs: callTimeoutMs });
  tuneRuntime();
  const client = engine.client();
  return {
    ...operationsOf(client),
    leaderId: async () => engine.leaderInfo?.leaderId,
    close: () => engine.close(),
  };
}

async function openClient(endpoints: readonly string[]): Promise<Opened> {
  const client = await connect(endpoints, { readyTimeoutMs, timeoutMs: callTimeoutMs });
  return {
    ...operationsOf(client),
    leaderId: () => client.getLeaderId(),
    close: () => client.close(),
  };
}

function operationsOf(client: EngineClient): Pick<Opened, "put" | "read"> {
  return {
    put: (key, value) => client.put(key, value),
    read: (key) => client.get(key, linearizable),
  };
}

const linearizable = { consistency: "linearizable" } as const;

async function openEtcd(endpoint: string): Promise<Opened> {
  const client = new Etcd3({ hosts: endpoint, dialTimeout: readyTimeoutMs });
  const kv = client.kv;
  return {
    put: (key, value) => kv.put({ key: Buffer.from(key), value: Buffer.from(value.buffer) }),
    read: (key) => kv.range({ key: Buffer.from(key) }).then(({ kvs }) => kvs[0]?.value),
    leaderId: async () => undefined,
    close: async () => client.close(),
  };
}
