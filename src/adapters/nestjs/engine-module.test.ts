import { expect, it } from "vitest";
import type { EngineClient } from "../../client/index.ts";
import { ENGINE, ENGINE_CLIENT, EngineModule, type EngineModuleDefinition } from "./index.ts";

/** Instantiates a module's providers in order, as NestJS does. */
async function provide({ providers }: EngineModuleDefinition, given: Map<unknown, unknown>) {
  for (const { provide, useFactory, inject } of providers) {
    const injected = (inject ?? []).map((token: unknown) => given.get(token));
    given.set(provide, await useFactory(...injected));
  }
  return given;
}

it("starts the engine with injected arguments and closes it on app shutdown", async () => {
  const log: string[] = [];
  const client = {} as EngineClient;
  const engine = { client: () => client, close: async () => void log.push("closed") };
  const definition = EngineModule.forRootAsync({
    imports: ["config"],
    inject: ["directory"],
    useFactory: async (directory: string) => {
      log.push(`started in ${directory}`);
      return engine;
    },
  });
  const provided = await provide(definition, new Map([["directory", "./data"]]));
  expect([provided.get(ENGINE), provided.get(ENGINE_CLIENT)]).toEqual([engine, client]);
  expect(definition).toMatchObject({ global: true, imports: ["config"] });
  expect(log).toEqual(["started in ./data"]);
  for (const one of provided.values()) await Object(one).onApplicationShutdown?.();
  expect(log).toEqual(["started in ./data", "closed"]);
});

it("rejects a directory path passed instead of a start function", () => {
  expect(() => EngineModule.forRoot("./data" as never)).toThrow(
    'EngineModule.forRoot: start must be a function, got "./data"',
  );
});
