import { counter } from "d-engine/coordination";
import { engine } from "../../shop";

const visits = counter(engine.client(), "visits");

/** Counts a visit, no matter which server process handles it. */
export async function POST(): Promise<Response> {
  return Response.json({ visits: await visits.add(1) });
}
