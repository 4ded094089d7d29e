/** The child process that runs an idle node, or just a timer as the baseline. */
import { EmbeddedEngine } from "d-engine";
import { answerRequests } from "../asked-process.ts";
import type { IdleAnswer, IdleRequest } from "./idle-requests.ts";

const readyTimeoutMs = 120_000;
const wakeEveryMs = 100;

let engine: EmbeddedEngine | undefined;

answerRequests<IdleRequest, IdleAnswer>(async (request) => {
  if (request.kind === "close") {
    await engine?.close();
    return { isLeader: false };
  }
  if (request.setup === undefined) {
    setInterval(() => undefined, wakeEveryMs);
    return { isLeader: false };
  }
  engine = await EmbeddedEngine.start(request.setup);
  const { leaderId } = await engine.waitReady({ timeoutMs: readyTimeoutMs });
  return { isLeader: leaderId === engine.identity.nodeId };
});
