/**
 * Put this file in the root of your Next.js project. Next.js calls `register` in every process, and
 * again after each hot reload. All of these calls share one engine.
 */
export async function register(): Promise<void> {
  if (process.env.NEXT_RUNTIME !== "nodejs") return; // the edge runtime has no file system
  const { SharedEngine } = await import("d-engine");
  const { schedule } = await import("d-engine/coordination");
  const engine = await SharedEngine.start(process.env.DATA_DIR ?? "./data");
  // Each run happens in only one of the processes.
  schedule(engine.client(), "cleanup", process.env.CLEANUP ?? "0 3 * * *", ({ at }) => {
    console.log(`cleaning up for ${at.toISOString()}`);
  });
}
