import type { RecoveryProgress } from "../raft/ports/storage-engine.ts";
import type { CliIo } from "./cli-io.ts";

export interface ReadyFacts {
  /** The bound `host:port`. */
  readonly address: string;
  readonly dataDir: string;
  readonly nodeId: number;
  readonly leaderId: number;
  readonly term: number;
}

/** Receives the node lifecycle events that `start` prints. */
export interface StartReport {
  starting(dataDir: string): void;
  /** Called when a cluster member is listening but still waiting for a leader. */
  listening(facts: { readonly address: string; readonly nodeId: number }): void;
  progress(progress: RecoveryProgress): void;
  ready(facts: ReadyFacts): void;
  closing(signal: string): void;
  closed(): void;
}

/** The endpoint that other commands use by default. */
const defaultAddress = "127.0.0.1:9081";
/** Minimum interval between progress lines. A startup that takes less time prints none. */
const progressEveryMs = 1_000;
const PHASES = {
  log: "reading the log",
  snapshot: "loading the snapshot",
  replay: "replaying the log",
} as const;

/**
 * Reports events as plain text. `tls` holds the flags that other commands need to trust the node,
 * each preceded by a space.
 */
export function humanReport(io: CliIo, tls = ""): StartReport {
  const say = (line: string): void => io.out(`${line}\n`);
  return {
    starting: (dataDir) => say(`starting from ${dataDir} …`),
    progress: throttled(({ phase, done, total, unit, isReceiving }) => {
      const what = isReceiving ? "receiving the snapshot" : PHASES[phase];
      const percent = total === 0 ? 100 : Math.floor((done / total) * 100);
      say(`${what}: ${percent} % of ${total.toLocaleString("en-US")} ${unit}`);
    }),
    listening: ({ address, nodeId }) => {
      say(`node ${nodeId} listens on ${address} and waits for a majority to elect a leader …`);
    },
    ready: ({ address, dataDir, nodeId, leaderId, term }) => {
      const endpoint = address === defaultAddress ? "" : ` --endpoints ${dialable(address)}`;
      const to = `${endpoint}${tls}`;
      const who =
        leaderId === nodeId ? `node ${nodeId}` : `this is node ${nodeId}, node ${leaderId}`;
      say(`ready: listening on ${address}, ${who} leads in term ${term}`);
      say(`data:  ${dataDir}`);
      say("try, in another terminal (Ctrl-C here stops the node):");
      say(`  npx d-engine put greeting hello${to}`);
      say(`  npx d-engine get greeting${to}`);
      say(`  npx d-engine status${to}`);
    },
    closing: (signal) => say(`${signal}: closing …`),
    closed: () => say("closed cleanly"),
  };
}

/** Reports events as JSON lines. */
export function jsonReport(io: CliIo): StartReport {
  const say = (event: string, facts: object = {}): void => {
    io.out(`${JSON.stringify({ event, ...facts })}\n`);
  };
  return {
    starting: (dataDir) => say("starting", { dataDir }),
    listening: (facts) => say("listening", facts),
    progress: throttled((progress) => say("progress", progress)),
    ready: (facts) => say("ready", facts),
    closing: (signal) => say("closing", { signal }),
    closed: () => say("closed"),
  };
}

function throttled(
  say: (progress: RecoveryProgress) => void,
): (progress: RecoveryProgress) => void {
  let lastMs = performance.now();
  return (progress) => {
    if (performance.now() - lastMs < progressEveryMs) return;
    lastMs = performance.now();
    say(progress);
  };
}

/** Replaces a wildcard address, which clients cannot dial, with loopback. */
function dialable(address: string): string {
  return address.replace(/^(?:0\.0\.0\.0|\[::\]):/, "127.0.0.1:");
}
