import { hash } from "node:crypto";
import { consoleFetchHandler } from "d-engine/console";
import { engine } from "../../../shop";

const serve = consoleFetchHandler(engine, { basePath: "/admin" });

/** Use your application's login here. This one admits the user "admin" with `ADMIN_PASSWORD`. */
function isAdmin(request: Request): boolean {
  const password = process.env.ADMIN_PASSWORD;
  const expected = `Basic ${Buffer.from(`admin:${password}`).toString("base64")}`;
  const given = request.headers.get("authorization") ?? "";
  return !!password && hash("sha256", given) === hash("sha256", expected);
}

export async function GET(request: Request): Promise<Response> {
  if (isAdmin(request)) return await serve(request);
  const headers = { "www-authenticate": 'Basic realm="admin"' };
  return new Response("Log in as admin, with ADMIN_PASSWORD.", { status: 401, headers });
}

export const POST = GET;
