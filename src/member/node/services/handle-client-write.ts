import { encodeCommandResult, encodeWriteSuccess, Slab } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import type { LocalNode } from "../kv-node/local-node.js";
import { commandOfWriteRequest } from "../streams/decode-request.js";
import { REMOTE_WAIT_MS } from "../streams/limits.js";
import type { ServeUnary } from "../streams/served-call.js";
import { isBatch, transactionOf } from "./batch-write.js";
import { errorAnswer } from "./client-response.js";

/**
 * Executes one write without decoding the command. The leader's state machine validates it before
 * it is appended (rule: validate-before-append).
 */
export function handleClientWrite(node: LocalNode): ServeUnary {
  const commands = new Slab();
  const answers = new Slab();
  return async (request, call) => {
    try {
      const command = commandOfWriteRequest(request);
      if (command.length === 0) {
        throw new EngineError("INVALID_REQUEST", "the request's command is missing or empty");
      }
      // Copy the command. A view would keep the connection's read buffer alive for as long as the
      // entry stays in the log.
      const owned = isBatch(command) ? transactionOf(commands, command) : commands.copy(command);
      const { caller, timeoutMs } = call;
      const signal = call.cancellation ?? call.signal;
      const options = { caller, timeoutMs, signal, waitMsMax: REMOTE_WAIT_MS };
      const { succeeded, revision, existed, detail: result } = await node.write(owned, options);
      const detail = result === undefined ? undefined : encodeCommandResult(result);
      return { body: encodeWriteSuccess(answers, { succeeded, revision, existed, detail }) };
    } catch (error) {
      return errorAnswer(error, "write");
    }
  };
}
