import { EngineError } from "../../../base/errors.ts";
import { encodeWriteSuccess } from "../../../wire/codec/client-success-encoder.ts";
import { encodeCommandResult } from "../../../wire/codec/kv-result-encoder.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import { commandOfWriteRequest } from "../streams/decode-request.ts";
import { REMOTE_WAIT_MS } from "../streams/limits.ts";
import type { ServeUnary } from "../streams/served-call.ts";
import { isBatch, transactionOf } from "./batch-write.ts";
import { errorAnswer } from "./client-response.ts";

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
