import type { HttpCall } from "../../member/node/streams/http-call.ts";
import type { InParts } from "../../store/kv/parts.ts";
import type { InTurns } from "./json-parts.ts";

/** Sends a large JSON body, taking each part only when the previous one has been written. */
export async function sendStreamed(
  { inTurns }: { readonly inTurns: InTurns },
  call: HttpCall,
  parts: AsyncIterable<string>,
): Promise<void> {
  let wake = (): void => undefined;
  call.signal.addEventListener("abort", () => wake(), { once: true });
  for await (const part of parts) {
    if (call.signal.aborted) return;
    if (part === "") continue;
    await new Promise<void>((resolve) => {
      wake = resolve;
      call.write("application/json", part, resolve);
    });
    await inTurns(oneTurn());
  }
  call.end();
}

function* oneTurn(): InParts<void> {
  yield;
}
