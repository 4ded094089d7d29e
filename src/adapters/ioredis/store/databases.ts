import type { EngineClient } from "@d-engine/client";
import { claimPrefix } from "../../prefix-claims.js";
import { binaryOf } from "../binary.js";
import { Database } from "./database.js";
import { Layout } from "./layout.js";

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
