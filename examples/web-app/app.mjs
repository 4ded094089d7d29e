/**
 * One process of a web app. Start as many as you like on the same directory: they share sessions, a
 * rate limit, a cache and settings.
 *
 *     node examples/web-app/app.mjs [DIRECTORY] [PORT]
 */

import { SharedEngine } from "d-engine";
import { rateLimitStore } from "d-engine/adapters/express-rate-limit";
import { sessionStore } from "d-engine/adapters/express-session";
import { keyvStore } from "d-engine/adapters/keyv";
import { unstorageDriver } from "d-engine/adapters/unstorage";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import Keyv from "keyv";
import { createStorage } from "unstorage";

const [directory = "./data/web-app", port = "3000"] = process.argv.slice(2);
const engine = await SharedEngine.start(directory);
const client = engine.client();
const cache = new Keyv({ store: keyvStore(client), ttl: 60_000 });
const settings = createStorage({ driver: unstorageDriver(client) });

const app = express();
app.use(rateLimit({ windowMs: 60_000, limit: 8, store: rateLimitStore(client) }));
app.use(
  session({
    store: sessionStore(client),
    secret: "change me",
    resave: false,
    saveUninitialized: false,
    cookie: { maxAge: 30 * 60_000 },
  }),
);

app.get("/", async (request, response) => {
  request.session.views = (request.session.views ?? 0) + 1;
  let report = await cache.get("report");
  if (report === undefined) {
    report = `made by process ${process.pid}`;
    await cache.set("report", report);
  }
  const greeting = (await settings.get("greeting")) ?? "hello";
  response.json({ greeting, views: request.session.views, report });
});

app.put("/greeting/:text", async (request, response) => {
  await settings.set("greeting", request.params.text);
  response.end();
});

app.listen(Number(port), "127.0.0.1", () => console.log(`http://127.0.0.1:${port}`));
