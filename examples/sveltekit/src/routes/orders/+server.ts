import { orders } from "../../shop.server";

/** Places an order for the item that the body names. */
export async function POST({ request }: { request: Request }): Promise<Response> {
  const { id } = await orders.add({ item: await request.text() });
  return Response.json({ id });
}

/** Waits for the order in `?id=`. */
export async function GET({ request }: { request: Request }): Promise<Response> {
  const id = new URL(request.url).searchParams.get("id") ?? "";
  return Response.json({ result: await orders.result(id) });
}
