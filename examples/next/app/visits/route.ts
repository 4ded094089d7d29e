import { SharedEngine } from "d-engine";
import { withLock } from "d-engine/coordination";

/** Counts a visit, whichever process of the server it reaches. */
export async function POST(): Promise<Response> {
  // This is the engine that `register` has started. It stays open after this handler has closed its share.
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
