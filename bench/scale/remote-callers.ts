import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect, type EngineClient, type Watch } from "../../src/client/index.ts";
import { EmbeddedEngine } from "../../src/host/embedded-engine.ts";
import { freeAddresses } from "../../tools/harness/index.ts";

/** An action to perform over the network on the node at `address`. */
export type RemoteRequest =
  /** Opens prefix watches. `beyond` opens one more than the node's limit allows. */
  | Asked<"watch", { prefix: string; watches: number; beyond?: boolean }>
  /** Waits until each open watch has received `events` more events. */
  | Asked<"hear", { events: number }>
  /** Requests a key `times` times, but reads only the response headers. */
  | Asked<"stall", { key: string; times: number }>
  /** Starts an empty learner and waits until it has caught up. */
  | Asked<"join", { nodeId: number; dataDir: string }>
  /** Closes everything that earlier requests opened. */
  | Asked<"leave", unknown>;

type Asked<Kind, Fields> = Readonly<{ kind: Kind; address: string } & Fields>;

/** A remote caller of a node. Its cost is charged to the node only if they share a process. */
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
    else await Promise.all(this.#watches.map((watch) => receiveEvents(watch, request.events)));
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
    // A gRPC message prefix, then a request with one key in field 2.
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

async function receiveEvents(watch: Watch, events: number): Promise<void> {
  for (let heard = 0; heard < events;) {
    const { value: batch } = await watch.next();
    if (batch === undefined) throw new Error(`a watch ended after ${heard} of ${events} events`);
    heard += batch.events.length;
  }
}
