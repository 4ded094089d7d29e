/** The process of one store of which costs are measured. */
import { answerRequests } from "../asked-process.js";
import { SCALE_ROWS } from "./scale-rows.js";
import { type Cost, costOf, ScaleStore } from "./scale-store.js";

export type ScaleRequest =
  | { readonly kind: "open"; readonly dataDir: string; readonly keys: number }
  | { readonly kind: "measure"; readonly row: number }
  | { readonly kind: "close" };

let store: ScaleStore | undefined;

answerRequests<ScaleRequest, Cost | undefined>(async (request) => {
  if (request.kind === "open") {
    store = await ScaleStore.open(request.dataDir, request.keys);
    // The snapshot that so many writes make due would be charged to the first rows.
    await store.engine.admin.saveSnapshot();
    return undefined;
  }
  if (store === undefined) throw new Error("asked before it was opened");
  if (request.kind === "measure") {
    const { calls, prepare } = SCALE_ROWS[request.row]!;
    return await costOf(calls, await prepare(store));
  }
  await store.close();
  return undefined;
});
