/** Next.js calls this when a server starts, so jobs run even before the first request. */
export async function register(): Promise<void> {
  if (process.env.NEXT_RUNTIME === "nodejs") await import("./shop");
}
