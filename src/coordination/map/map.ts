import { isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { isClient } from "../recipe-checks.ts";
import { portsOf } from "../recipe-ports.ts";
import { LiveMap } from "./live-map.ts";
import { isMapOptions, type MapOptions } from "./map-options.ts";

const checkMap = declareCall("map", { client: isClient, prefix: isText, options: isMapOptions });

/**
 * Returns the keys under `prefix` as a map with synchronous reads, which a watch keeps up to date.
 *
 * @throws EngineError `INVALID_REQUEST` if the prefix is empty or a limit is invalid
 * @example
 * await using flags = map<{ enabled: boolean }>(client, "flags/");
 * await flags.ready();
 * if (flags.get("dark-mode")?.enabled) console.log("dark mode is on");
 * for await (const { changes } of flags.changes()) console.log(changes);
 */
export function map<T>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  prefix: string,
  options?: MapOptions<T>,
): LiveMap<T> {
  checkMap({ client, prefix, options });
  return new LiveMap("then" in client ? client : portsOf(client), prefix, options);
}
