import { connect } from "node:net";
import { Prng } from "../../../harness/index.ts";
import { FuzzedNode } from "./fuzzed-node.ts";
import { type Input, randomInput } from "./traffic.ts";

export interface LiveRun {
  readonly seed: number;
  /** The number of the first input. Each input depends only on the seed and its number. */
  readonly from: number;
  readonly inputs: number;
  readonly seconds: number;
}

export interface LiveResult {
  /** Inputs sent, by protocol and corrupted layer. */
  readonly counts: ReadonlyMap<string, number>;
  /** Inputs in which at least one request succeeded. */
  readonly served: number;
  readonly residentMiBPeak: number;
}

/** A connection is half-closed when the node has sent nothing for this long. */
const quietMs = 4;
const closeWithinMs = 10_000;
const tidyEvery = 200;
const logInEvery = 20_000;

/**
 * Sends corrupted traffic to a real node, and checks after each input that the node still serves a put.
 *
 * @throws Error at the first finding, with the command that reproduces it
 */
export async function fuzzNode({ seed, from, inputs, seconds }: LiveRun): Promise<LiveResult> {
  await using node = await FuzzedNode.start();
  const counts = new Map<string, number>();
  let served = 0;
  const endMs = performance.now() + seconds * 1_000;
  for (let number = from; number < from + inputs && performance.now() < endMs; number++) {
    const input = randomInput(new Prng(seed, number), node);
    counts.set(input.kind, (counts.get(input.kind) ?? 0) + 1);
    try {
      if (isSuccess(await send(input))) served += 1;
      await node.check();
      if (number % tidyEvery === 0) await node.tidy();
      if ((number + 1) % logInEvery === 0) await node.logIn();
    } catch (cause) {
      const command = `npm run faults -- fuzz-node --seed ${seed} --from ${number} --inputs 1`;
      throw new Error(`input ${number} (${input.kind}): ${command}`, { cause });
    }
  }
  return { counts, served, residentMiBPeak: node.residentMiBPeak };
}

/**
 * Sends an input, and resolves with the start of the response once the node closes the connection.
 */
function send({ address, bytes }: Input): Promise<string> {
  const [host = "", port] = address.split(":");
  const socket = port === undefined ? connect(address) : connect(Number(port), host);
  let output = "";
  return new Promise((resolve, reject) => {
    const quiet = setTimeout(() => socket.end(), quietMs);
    const late = setTimeout(() => {
      reject(new Error("the node did not close a connection that the client had closed"));
      socket.destroy();
    }, closeWithinMs);
    socket.on("data", (chunk: Buffer) => {
      if (output.length < 65_536) output += chunk.toString("latin1");
      quiet.refresh();
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      // The node may reset a connection whose bytes it rejects.
      if (error.code !== "ECONNRESET" && error.code !== "EPIPE") reject(error);
    });
    socket.once("close", () => {
      clearTimeout(quiet);
      clearTimeout(late);
      resolve(output);
    });
    socket.write(bytes);
  });
}

/**
 * The node's HPACK encoder uses no Huffman coding, so a connection's first status is plain text.
 */
function isSuccess(output: string): boolean {
  return ["grpc-status\x010", "HTTP/1.1 200", '{"header"'].some((text) => output.includes(text));
}
