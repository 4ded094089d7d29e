import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect, type EngineClient, type Watch } from "@d-engine/client";
import { EmbeddedEngine } from "d-engine";
import { freeAddresses } from "../systems/free-addresses.js";

/** What a node is asked over the network. `address` is the node's. */
export type RemoteRequest =
  /** Opens watches of a prefix. `beyond`: and one more, for which the node has no room. */
  | Asked<"watch", { prefix: string; watches: number; beyond?: boolean }>
  /** Waits until each of the open watches has had so many more events. */
  | Asked<"hear", { events: number }>
  /** Asks for a key so many times, and reads no more than the headers of the answers. */
  | Asked<"stall", { key: string; times: number }>
  /** Starts an empty learner, and waits until it has all keys. */
  | Asked<"join", { nodeId: number; dataDir: string }>
  /** Ends whatever the other requests have left open. */
  | Asked<"leave", unknown>;

type Asked<Kind, Fields> = Readonly<{ kind: Kind; address: string } & Fields>;

/** Whoever calls a node from outside. What it costs counts for the node only if it runs in the same process. */
export interface Remote {
  ask(request: RemoteRequest): Promise<unknown>;
}

const patient = { timeoutMs: 600_000, silenceTimeoutMs: 600_000 };

export class RemoteCallers implements Remote {
  #client: EngineClient | undefined;
  #watches: Watch[] = [];
  readonly #ends: (() => unknown)[] = [];

  async ask(request: RemoteRequest): Promise<undefined> {
    if (request.kind === "leave") await this.#leave();
    else if (request.kind === "watch") await this.#watch(request);
    else if (request.kind === "stall") await this.#stall(request);
    else if (request.kind === "join") await this.#join(request);
    else await Promise.all(this.#watches.map((watch) => hear(watch, request.events)));
    return undefined;
  }

  async #connected({ address }: RemoteRequest): Promise<EngineClient> {
    this.#client ??= await connect([address], patient);
    return this.#client;
  }

  async #watch(request: RemoteRequest & { kind: "watch" }): Promise<void> {
    const client = await this.#connected(request);
    const { prefix, watches: length, beyond } = request;
    this.#watches = Array.from({ length }, () => client.watch({ prefix }));
    await Promise.all(this.#watches.map((watch) => watch.ready()));
    if (beyond !== true) return;
    const refused = client.watch({ prefix });
    while (refused.refusal === undefined) await client.get(prefix);
  }

  async #stall({ address, key, times }: RemoteRequest & { kind: "stall" }): Promise<void> {
    const session = connectHttp2(`http://${address}`);
    this.#ends.push(() => session.destroy());
    const path = "/d_engine.client.RaftClientService/HandleClientRead";
    const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
    // The prefix of a gRPC message, and a request with one key in field 2.
    const read = Buffer.from([0, 0, 0, 0, 2 + key.length, 0x12, key.length, ...Buffer.from(key)]);
    const begun = Array.from({ length: times }, () =>
      once(session.request(headers).end(read), "response"),
    );
    await Promise.all(begun);
  }

  async #join({ address, nodeId, dataDir }: RemoteRequest & { kind: "join" }): Promise<void> {
    const [listen] = (await freeAddresses(1)) as [string];
    const place = { dataDir, nodeId, listen, join: address, joinAs: "readOnly" } as const;
    const learner = await EmbeddedEngine.start({ ...place, requestTimeoutMs: patient.timeoutMs });
    this.#ends.push(async () => {
      await learner.close();
      rmSync(dataDir, { recursive: true });
    });
    await learner.waitReady({ timeoutMs: patient.timeoutMs });
    await learner.client().get("other");
  }

  async #leave(): Promise<void> {
    for (const end of this.#ends.splice(0)) await end();
    await this.#client?.close();
    this.#client = undefined;
    this.#watches = [];
  }
}

async function hear(watch: Watch, events: number): Promise<void> {
  for (let heard = 0; heard < events; ) {
    const { value: batch } = await watch.next();
    if (batch === undefined) throw new Error(`a watch ended after ${heard} of ${events} events`);
    heard += batch.events.length;
  }
}
