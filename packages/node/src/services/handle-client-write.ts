import { encodeCommandResult, encodeWriteSuccess, Slab } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import type { LocalNode } from "../kv-node/local-node.js";
import { commandOfWriteRequest } from "../streams/decode-request.js";
import type { ServeUnary } from "../streams/served-call.js";
import { errorAnswer } from "./client-response.js";

/**
 * Executes one write. The command's bytes are taken as they are; the leader's state machine
 * decodes and validates them before they enter the log (rule R14).
 */
export function handleClientWrite(node: LocalNode): ServeUnary {
  const commands = new Slab();
  const answers = new Slab();
  return async (request, call) => {
    try {
      const command = commandOfWriteRequest(request);
      if (command.length === 0) {
        throw new EngineError(
          "INVALID_REQUEST",
          "the request has no command, or one that is empty",
        );
      }
      // A copy: the entry lives as long as the log, and a view would keep the buffer that the
      // connection was read into alive with it.
      const owned = commands.copy(command);
      const { caller, timeoutMs } = call;
      const options = { caller, timeoutMs, signal: call.cancellation ?? call.signal };
      const { succeeded, revision, existed, detail: result } = await node.write(owned, options);
      const detail = result === undefined ? undefined : encodeCommandResult(result);
      return { body: encodeWriteSuccess(answers, { succeeded, revision, existed, detail }) };
    } catch (error) {
      return errorAnswer(error, "write");
    }
  };
}
