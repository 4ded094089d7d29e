import type { EngineClient } from "@d-engine/client";
import { declareCall, isNumber, isOptions, isText } from "@d-engine/client/internal";
import { isClient } from "@d-engine/coordination/internal";
import session from "express-session";
import { removeAll } from "../remove-all.js";
import { textEntries } from "../text-entries.js";

/** Options for `sessionStore`. */
export interface SessionStoreOptions {
  /**
   * Key prefix.
   * @defaultValue "session/"
   */
  readonly prefix?: string;
  /**
   * Lifetime of a session whose cookie has no `maxAge`, in milliseconds since its last use.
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
    ttlMs: isNumber,
    touchAfterMs: isNumber,
  }),
});

/**
 * Creates an express-session store backed by the engine. Sessions are shared by all processes and
 * expire with their cookies. The store never closes the client.
 *
 * @example
 * app.use(session({ store: sessionStore(client), secret, resave: false, saveUninitialized: false }));
 */
export function sessionStore(
  client: EngineClient,
  options: SessionStoreOptions = {},
): Required<Pick<session.Store, "all" | "clear" | "length" | "touch">> & session.Store {
  checkSessionStore({ client, options });
  return new EngineSessionStore(client, options);
}

type Data = session.SessionData;
type Sessions = Record<string, Data>;
type Callback<Result = void> = (error: unknown, result?: Result) => void;

/** The JSON value stored for each session. */
interface Stored {
  /** Expiry time, according to the writer's clock. */
  readonly endsMs: number;
  readonly session: Data;
}

class EngineSessionStore extends session.Store {
  readonly #client: EngineClient;
  readonly #prefix: string;
  readonly #ttlMs: number;
  readonly #touchAfterMs: number | undefined;

  constructor(client: EngineClient, options: SessionStoreOptions) {
    super();
    this.#client = client;
    this.#prefix = options.prefix ?? "session/";
    this.#ttlMs = options.ttlMs ?? 86_400_000;
    this.#touchAfterMs = options.touchAfterMs;
  }

  override get(id: string, done: Callback<Data | null>): void {
    callbackWith(done, async () => {
      const text = await this.#client.getString(this.#prefix + id);
      return text === undefined ? null : read(text).session;
    });
  }

  override set(id: string, data: Data, done?: Callback): void {
    callbackWith(done, async () => {
      const endsMs = this.#endOf(data.cookie);
      const ttlMs = endsMs - Date.now();
      if (ttlMs <= 0) await this.#client.delete(this.#prefix + id);
      else await this.#client.put(this.#prefix + id, write({ endsMs, session: data }), { ttlMs });
    });
  }

  override touch(id: string, data: Data, done?: () => void): void {
    callbackWith(done, () => this.#touch(this.#prefix + id, data));
  }

  override destroy(id: string, done?: Callback): void {
    callbackWith(done, async () => void (await this.#client.delete(this.#prefix + id)));
  }

  override all(done: Callback<Sessions>): void {
    callbackWith(done, async () => {
      const sessions: Sessions = Object.create(null);
      for await (const [id, text] of textEntries(this.#client, this.#prefix)) {
        sessions[id] = read(text).session;
      }
      return sessions;
    });
  }

  override length(done: Callback<number>): void {
    callbackWith(done, async () => {
      const { count } = await this.#client.range({ prefix: this.#prefix }, { countOnly: true });
      return count;
    });
  }

  override clear(done?: Callback): void {
    callbackWith(done, () => removeAll(this.#client, this.#prefix));
  }

  /**
   * Uses compare-and-swap, so it cannot undo a concurrent change or resurrect a destroyed session.
   */
  async #touch(key: string, { cookie }: Data): Promise<void> {
    const text = await this.#client.getString(key);
    if (text === undefined) return;
    const stored = read(text);
    const endsMs = this.#endOf(cookie);
    const ttlMs = endsMs - Date.now();
    const touchAfterMs = this.#touchAfterMs ?? ttlMs / 10;
    if (ttlMs <= 0 || endsMs - stored.endsMs < touchAfterMs) return;
    const value = write({ endsMs, session: { ...stored.session, cookie } });
    await this.#client
      .txn()
      .if({ key, value: text })
      .then({ kind: "put", key, value, ttlMs })
      .commit();
  }

  /** Returns the expiry time in whole milliseconds. */
  #endOf({ expires }: Data["cookie"]): number {
    return expires ? new Date(expires).getTime() : Date.now() + this.#ttlMs;
  }
}

function read(text: string): Stored {
  return JSON.parse(text) as Stored;
}

function write(stored: Stored): string {
  return JSON.stringify(stored);
}

/** Calls `done` outside the promise chain, so its errors do not look like failures of `work`. */
function callbackWith<Result>(
  done: Callback<Result> | undefined,
  work: () => Promise<Result>,
): void {
  work().then(
    (result) => process.nextTick(() => done?.(null, result)),
    (error: unknown) => process.nextTick(() => done?.(error)),
  );
}
