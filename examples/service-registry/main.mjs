/**
 * Service discovery: instances stay registered while they are alive, and a client always has the
 * current list.
 *
 *     node examples/service-registry/main.mjs [DIRECTORY]
 */

import { EmbeddedEngine } from "d-engine";
import { discover, register } from "d-engine/coordination";

const engine = await EmbeddedEngine.start(process.argv[2] ?? "./data/service-registry");
try {
  await engine.waitReady({ timeoutMs: 5_000 });
  const services = discover(engine.client(), "api");
  await services.ready();
  const changes = services.changes();
  const show = async (/** @type {string} */ what) => {
    await changes.next();
    const urls = services.entries().map(([id, { url }]) => `${id} at ${url}`);
    console.log(`${what}: ${urls.length === 0 ? "no instances" : urls.join(", ")}`);
  };

  const first = await register(engine.client(), "api", "api-1", { url: "http://10.0.0.7:8080" });
  await show("one comes");
  const dying = engine.client();
  await register(dying, "api", "api-2", { url: "http://10.0.0.8:8080" }, { ttlMs: 1_000 });
  await show("another comes");

  // Simulate a crash: the instance never deregisters, so its lease expires.
  await dying.close();
  await show("a second later");

  await first.update({ url: "http://10.0.0.9:8080" });
  await show("it has moved");
  await first.close();
  await show("and deregisters");
  await changes.return?.();
  await services.close();
} finally {
  await engine.close();
}
