import fastify from "fastify";
import { expect, it } from "vitest";
import type { EngineClient } from "../../client/index.ts";
import { type EngineOfApp, enginePlugin } from "./index.ts";

declare module "fastify" {
  interface FastifyInstance {
    readonly engine: EngineOfApp;
  }
}

/** A fake engine that logs when it is closed. */
function countingEngine(log: string[]): EngineOfApp {
  const client = { getString: async () => "100" } as unknown as EngineClient;
  return { client: () => client, close: async () => void log.push("closed") };
}

it("starts the engine with the app, exposes it to all routes, and closes it after the last request", async () => {
  const log: string[] = [];
  const app = fastify();
  await app.register(enginePlugin, {
    start: async () => {
      log.push("started");
      return countingEngine(log);
    },
  });
  await app.register(async (routes) => {
    routes.get("/rate", async () => {
      void app.close();
      const rate = await routes.engine.client().getString("rate");
      log.push("answered");
      return rate;
    });
  });
  const { body } = await app.inject("/rate");
  await app.close();
  expect([body, log]).toEqual(["100", ["started", "answered", "closed"]]);
});

it("fails app startup when the engine cannot start", async () => {
  const failing = fastify().register(enginePlugin, {
    start: () => Promise.reject(new Error("locked")),
  });
  await expect(failing.ready()).rejects.toThrow("locked");
  const forgotten = fastify().register(enginePlugin, {} as never);
  await expect(forgotten.ready()).rejects.toThrow("enginePlugin: start must be a function");
});
