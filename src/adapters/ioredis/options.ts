import { EngineError } from "../../base/errors.ts";
import { DATABASE_COUNT } from "./store/databases.ts";

/** The options of ioredis that have an effect here. All others are only kept. */
export interface Options {
  db: number;
  keyPrefix?: string | Buffer;
  lazyConnect?: boolean;
  stringNumbers?: boolean;
  scripts?: object;
}

const defaults = { host: "localhost", port: 6379, db: 0, keyPrefix: "", lazyConnect: false };

/**
 * Merges the arguments of the constructor: ports, hosts, URLs and objects. An earlier one wins.
 *
 * @throws EngineError `INVALID_REQUEST` if there is no such database
 */
export function optionsOf(args: readonly unknown[]): Options {
  const given = args.map(partOf).reverse().flatMap(Object.entries);
  const options = {
    ...defaults,
    ...Object.fromEntries(given.filter(([, value]) => value !== undefined)),
  };
  const db = Number(options.db);
  if (Number.isInteger(db) && db >= 0 && db < DATABASE_COUNT) return { ...options, db };
  const message = `db must be an integer from 0 to ${DATABASE_COUNT - 1}, got ${options.db}`;
  throw new EngineError("INVALID_REQUEST", message);
}

function partOf(arg: unknown): object {
  if (typeof arg === "number") return { port: arg };
  if (typeof arg !== "string") return Object(arg);
  if (!/^rediss?:\/\//i.test(arg) || !URL.canParse(arg)) return {};
  const { hostname, port, pathname, searchParams } = new URL(arg);
  return {
    ...Object.fromEntries(searchParams),
    ...(hostname && { host: hostname }),
    ...(port && { port: Number(port) }),
    ...(pathname.length > 1 && { db: pathname.slice(1) }),
  };
}
