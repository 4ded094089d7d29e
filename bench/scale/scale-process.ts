/** Requests to the child process that runs one measured store. */
import { fileURLToPath } from "node:url";
import { AskedProcess, answerRequests } from "../asked-process.ts";
import { SCALE_ROWS, type ScaleRow } from "./scale-rows.ts";
import { type Cost, costOf, ScaleStore } from "./scale-store.ts";

export type ScaleRequest =
  | { readonly kind: "open"; readonly dataDir: string; readonly keys: number }
  | { readonly kind: "measure"; readonly row: number }
  | { readonly kind: "close" };

let store: ScaleStore | undefined;

answerRequests<ScaleRequest, Cost | undefined>(async (request) => {
  if (request.kind === "open") {
    const program = fileURLToPath(new URL("./remote-process.ts", import.meta.url));
    const remote = new AskedProcess("the remote callers", program, process.execArgv);
    store = await ScaleStore.open(request.dataDir, request.keys, remote);
    // Take the snapshot that is now due, or the first rows would be charged for it.
    await store.engine.admin.saveSnapshot();
    return undefined;
  }
  if (store === undefined) throw new Error("received a request before the store was opened");
  if (request.kind === "measure") {
    const row = SCALE_ROWS[request.row]!;
    const cost = await measure(store, row);
    if (cost.hadSnapshot !== true) return cost;
    // A snapshot skewed the result. Finish it, so that none is due soon, and measure again.
    await store.engine.admin.saveSnapshot();
    return await measure(store, row);
  }
  await store.close();
  return undefined;
});

async function measure(measured: ScaleStore, { calls, prepare }: ScaleRow): Promise<Cost> {
  await measured.disconnectAll();
  return await costOf(calls, await prepare(measured));
}
