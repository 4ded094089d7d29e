import session from "express-session";
import { checkOf, isNumber, isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { streams, waits, withClient } from "../../coordination/promised/with-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { Entries } from "../entries.ts";
import { claimPrefix } from "../prefix-claims.ts";
import { warn } from "../warn.ts";
import { isWorthWriting, readLive, type StoredSession, storedSession } from "./stored-session.ts";

/** Options for `sessionStore`. */
export interface SessionStoreOptions {
  /**
   * Key prefix.
   * @defaultValue "session/"
   */
  readonly prefix?: string;
  /**
   * Lifetime of a session whose cookie has no `maxAge`, in milliseconds since its last use. Use
   * `Infinity` to keep such sessions until they are destroyed.
   * @defaultValue 86400000 (one day)
   */
  readonly ttlMs?: number;
  /**
   * Minimum time in milliseconds between writes that only extend an unchanged session. A session
   * can therefore expire up to this long before its cookie. Use 0 to write on every request.
   * @defaultValue one tenth of the session's lifetime
   */
  readonly touchAfterMs?: number;
}

const checkSessionStore = declareCall("sessionStore", {
  client: isClient,
  options: isOptions<SessionStoreOptions>({
    prefix: isText,
    ttlMs: checkOf("a positive number of milliseconds", (ms) => typeof ms === "number" && ms > 0),
    touchAfterMs: isNumber,
  }),
});

/**
 * Creates an express-session store backed by the engine. Sessions are shared by all processes and
 * expire with their cookies. The store never closes the client.
 *
 * @example
 * import session from "express-session";
 *
 * app.use(session({ store: sessionStore(client), secret, resave: false, saveUninitialized: false }));
 */
export function sessionStore(
  client: EngineClient | PromiseLike<EngineClient>,
  options: SessionStoreOptions = {},
): Required<Pick<session.Store, "all" | "clear" | "length" | "touch">> & session.Store {
  checkSessionStore({ client, options });
  return new EngineSessionStore(client, options ?? {});
}

type SessionEntries = Pick<
  Entries,
  "prefix" | "get" | "set" | "replace" | "delete" | "clear" | "list"
>;
type Data = session.SessionData;
type Sessions = Record<string, Data>;
type Callback<Result = void> = (error: unknown, result?: Result) => void;

class EngineSessionStore extends session.Store {
  readonly #entries: SessionEntries;
  readonly #ttlMs: number;
  readonly #touchAfterMs: number | undefined;

  constructor(client: EngineClient | PromiseLike<EngineClient>, options: SessionStoreOptions) {
    super();
    const prefix = options.prefix ?? "session/";
    const create = (given: EngineClient): SessionEntries =>
      new Entries(given, claimPrefix(given, prefix, "sessionStore"));
    this.#entries = withClient(client, create, {
      get: waits(),
      set: waits(),
      replace: waits(),
      delete: waits(),
      clear: waits(),
      list: streams(),
    });
    this.#ttlMs = options.ttlMs ?? 86_400_000;
    this.#touchAfterMs = options.touchAfterMs;
  }

  override get(id: string, done: Callback<Data | null>): void {
    callbackWith(
      done,
      async () => this.#readLive(id, await this.#entries.get(id))?.session ?? null,
    );
  }

  override set(id: string, data: Data, done?: Callback): void {
    callbackWith(done, async () => {
      const stored = storedSession(data, this.#ttlMs);
      if (stored.endsMs <= Date.now()) await this.#entries.delete(id);
      else await this.#entries.set(id, JSON.stringify(stored), stored.endsMs);
    });
  }

  override touch(id: string, data: Data, done?: () => void): void {
    callbackWith(done, () => this.#touch(id, data));
  }

  override destroy(id: string, done?: Callback): void {
    callbackWith(done, async () => void (await this.#entries.delete(id)));
  }

  override all(done: Callback<Sessions>): void {
    callbackWith(done, async () => {
      const sessions: Sessions = Object.create(null);
      for await (const [id, { session }] of this.#live()) sessions[id] = session;
      return sessions;
    });
  }

  override length(done: Callback<number>): void {
    callbackWith(done, async () => {
      let count = 0;
      for await (const _ of this.#live()) count += 1;
      return count;
    });
  }

  override clear(done?: Callback): void {
    callbackWith(done, () => this.#entries.clear());
  }

  /**
   * Uses compare-and-swap, so it cannot undo a concurrent change or resurrect a destroyed session.
   * A lost swap needs no retry, because the write that won has replaced the cookie too.
   */
  async #touch(id: string, { cookie }: Data): Promise<void> {
    const text = await this.#entries.get(id);
    const stored = this.#readLive(id, text);
    if (text === undefined || stored === undefined) return;
    const touched = storedSession({ ...stored.session, cookie }, this.#ttlMs);
    if (!isWorthWriting(stored, touched, this.#touchAfterMs)) return;
    await this.#entries.replace(id, text, JSON.stringify(touched), touched.endsMs);
  }

  async *#live(): AsyncGenerator<readonly [id: string, stored: StoredSession], undefined> {
    for await (const [id, text] of this.#entries.list()) {
      const stored = this.#readLive(id, text);
      if (stored !== undefined) yield [id, stored];
    }
  }

  #readLive(id: string, text: string | undefined): StoredSession | undefined {
    return readLive(text, { id, prefix: this.#entries.prefix });
  }
}

/** Calls `done` outside the promise chain, so its errors do not look like failures of `work`. */
function callbackWith<Result>(
  done: Callback<Result> | undefined,
  work: () => Promise<Result>,
): void {
  work().then(
    (result) => process.nextTick(() => done?.(null, result)),
    (error: unknown) => {
      if (done) process.nextTick(done, error);
      else warn("a session store call without a callback failed", error);
    },
  );
}
