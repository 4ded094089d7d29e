/**
 * For the root of a Next.js project. Next.js calls `register` in each process that it starts, and in
 * development again when it has loaded the modules anew: all of them share one engine.
 */
export async function register(): Promise<void> {
  if (process.env.NEXT_RUNTIME !== "nodejs") return; // there are no files in the edge runtime
  const { SharedEngine } = await import("d-engine");
  const { schedule } = await import("d-engine/coordination");
  const engine = await SharedEngine.start(process.env.DATA_DIR ?? "./data");
  // Runs in one of the processes, whichever that is.
  schedule(engine.client(), "cleanup", process.env.CLEANUP ?? "0 3 * * *", ({ at }) => {
    console.log(`cleaning up for ${at.toISOString()}`);
  });
}
