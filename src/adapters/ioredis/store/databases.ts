import type { EngineClient } from "../../../client/api/engine-client.ts";
import { claimPrefix } from "../../prefix-claims.ts";
import { binaryOf } from "../binary.ts";
import { Database } from "./database.ts";
import { Layout } from "./layout.ts";

/** Redis has this many databases by default. */
export const DATABASE_COUNT = 16;

/** The databases under one prefix, which stand in for one Redis server. */
export class Databases {
  readonly client: EngineClient;
  readonly prefix: string;
  readonly #opened = new Map<number, Database>();

  constructor(client: EngineClient, prefix: string) {
    this.client = client;
    this.prefix = prefix;
    claimPrefix(client, prefix, "redisClass");
  }

  layoutOf(db: number): Layout {
    return new Layout(binaryOf(this.prefix), db);
  }

  /** The first call for a database starts its sweeper. */
  open(db: number): Database {
    const database = this.#opened.get(db) ?? new Database(this.client, this.layoutOf(db));
    this.#opened.set(db, database);
    return database;
  }
}
