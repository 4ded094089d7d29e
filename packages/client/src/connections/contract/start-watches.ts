import type { WatchInput, WatchOutput } from "../../protocol/watch-messages.js";
import type { InboundStream } from "../inbound-stream.js";
import { type StreamStart, startStream } from "../start-stream.js";
import { ContractWatches } from "./contract-watches.js";
import type { CallTarget } from "./own-services.js";

export type WatchInbound = InboundStream<WatchOutput, WatchInput>;

/** Feeds a watch stream from `KvService`, falling back to the common contract's `Watch` RPC. */
export function startWatches(
  way: CallTarget,
  start: StreamStart<"watch"> & { readonly revisionNow: () => Promise<number> },
  stream: WatchInbound,
): void {
  const otherwise = (sent: readonly WatchInput[]): void => {
    if (stream.isOver) return;
    const watches = new ContractWatches({
      ...way,
      revisionNow: start.revisionNow,
      received: (output, bytes) => stream.received(output, bytes),
      ended: (failure) => stream.ended(failure),
    });
    stream.from(watches);
    for (const input of sent) watches.send(input);
  };
  startStream<"watch">(way.channel, { ...start, otherwise }, stream);
}
