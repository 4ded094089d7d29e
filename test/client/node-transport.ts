import { isEngineError } from "../../src/base/errors.ts";
import type {
  ClientTransport,
  TransportAnswer,
  TransportCallOptions,
  TransportMethod,
  TransportRequest,
  TransportRequestOf,
} from "../../src/client/protocol/client-transport.ts";
import type { RunningKvNode } from "../../src/member/node/driver/testing/start-kv-node.ts";
import type { VirtualClock } from "../../src/member/node/driver/testing/virtual-clock.ts";
import { encodeCommandResult } from "../../src/wire/codec/kv-result-encoder.ts";
import type { WriteCommand } from "../../src/wire/codec/write-command.ts";
import { decodeWriteCommand } from "../../src/wire/codec/write-command-decoder.ts";

type Answer = TransportAnswer<"write">;

/** What the network does to a write or its response. */
export type Fate = "served" | "answer lost" | "never arrives" | "held";

/** Delivers writes to real in-process nodes over a network that the test controls. */
export class NodeTransport implements ClientTransport {
  readonly #clock: VirtualClock;
  readonly #nodes: ReadonlyMap<string, RunningKvNode>;
  /** Every write that was sent. */
  readonly sent: WriteCommand[] = [];
  readonly #held: (() => void)[] = [];
  fateOf: (command: WriteCommand) => Fate = () => "served";

  constructor(clock: VirtualClock, nodes: ReadonlyMap<string, RunningKvNode>) {
    this.#clock = clock;
    this.#nodes = nodes;
  }

  /** Delivers all held writes. */
  release(): void {
    for (const arrive of this.#held.splice(0)) arrive();
  }

  get held(): number {
    return this.#held.length;
  }

  call<Method extends TransportMethod>(
    address: string,
    request: TransportRequestOf<Method>,
    { timeoutMs, signal }: TransportCallOptions,
  ): Promise<TransportAnswer<Method>> {
    return new Promise<Answer>((settle) => {
      const resolve = (answer: Answer): void => {
        signal?.removeEventListener("abort", onAbort);
        settle(answer);
      };
      const onAbort = (): void => fail("aborted");
      const fail = (kind: "deadline" | "aborted"): void =>
        resolve({ kind: "failed", failure: { kind, message: `${address}: ${kind}` } });
      this.#clock.setTimer(timeoutMs, () => fail("deadline"));
      signal?.addEventListener("abort", onAbort);
      // One millisecond of latency each way.
      this.#clock.setTimer(1, () => void this.#serve(address, request, resolve));
    }) as Promise<TransportAnswer<Method>>;
  }

  async #serve(
    address: string,
    request: TransportRequest,
    resolve: (answer: Answer) => void,
  ): Promise<void> {
    if (request.kind !== "write") throw new Error(`unexpected ${request.kind}`);
    const command = decodeWriteCommand(request.command);
    if (command.kind === "none") throw new Error("the command is empty");
    this.sent.push(command);
    const fate = this.fateOf(command);
    if (fate === "never arrives") return;
    if (fate === "held") await new Promise<void>((arrive) => this.#held.push(arrive));
    const answer = await this.#execute(address, request.command);
    this.#clock.setTimer(1, () => {
      if (fate !== "answer lost") resolve(answer);
      else resolve({ kind: "failed", failure: { kind: "lost", message: `${address}: broken` } });
    });
  }

  async #execute(address: string, command: Uint8Array): Promise<Answer> {
    const node = this.#nodes.get(address)?.node;
    if (node === undefined) throw new Error(`no node at ${address}`);
    try {
      const { detail, ...rest } = await node.write(new Uint8Array(command), { timeoutMs: 60_000 });
      const result = { ...rest, detail: detail && encodeCommandResult(detail) };
      return { kind: "answered", result };
    } catch (error) {
      if (!isEngineError(error)) throw error;
      const { code, message, leader } = error;
      return { kind: "failed", failure: { kind: "refused", code, message, leader } };
    }
  }

  open(): never {
    throw new Error("streams are not used in this test");
  }

  retain = (): void => undefined;

  close = async (): Promise<void> => undefined;
}
