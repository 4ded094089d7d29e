import { SharedEngine } from "d-engine";
import { withLock } from "d-engine/coordination";

/** Counts a visit, no matter which server process handles it. */
export async function POST(): Promise<Response> {
  // Returns the engine that `register` started. Closing this handle leaves it running.
  const engine = await SharedEngine.start(process.env.DATA_DIR ?? "./data");
  try {
    const client = engine.client();
    return await withLock(client, "visits", async () => {
      const visits = Number((await client.getString("visits")) ?? 0) + 1;
      await client.put("visits", String(visits));
      return Response.json({ visits });
    });
  } finally {
    await engine.close();
  }
}
