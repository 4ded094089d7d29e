import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { freePort, Program } from "../../../harness/index.ts";

/** @typedef {{ program: Program, port: number }} Server */

export const USER = { email: "ann@example.com", password: "only for this check" };

/** The processes of one Medusa shop, what they print, and an administrator who calls them. */
export class Shop {
  /** The ids of the products whose creation was acknowledged. @type {string[]} */
  products = [];
  /** @type {Server[]} */
  #servers = [];
  /** @type {string[]} */
  #lines = [];
  /** Medusa sets its session cookie only over HTTPS. @type {Record<string, string>} */
  #headers = { "content-type": "application/json", "x-forwarded-proto": "https" };
  #launch;

  /**
   * @param {string[]} medusa the command
   * @param {{ cwd: string, env: NodeJS.ProcessEnv }} options
   * @param {string} logFolder
   */
  constructor(medusa, options, logFolder) {
    const keep = (/** @type {string} */ line) => void this.#lines.push(line);
    this.#launch = (/** @type {number} */ port) =>
      new Program([...medusa, "start", "--host", "127.0.0.1", "--port", String(port)], {
        ...{ ...options, onStdout: keep, onStderr: keep },
        logFile: join(logFolder, `medusa-${this.#servers.length + 1}.log`),
      });
  }

  /** @returns {Promise<Server>} */
  async start() {
    const port = await freePort();
    const server = { program: this.#launch(port), port };
    this.#servers.push(server);
    await server.program.says(/Server is ready/, 300_000);
    return server;
  }

  /** Stops the processes, and returns every error and warning of the run. */
  async stop() {
    const running = this.#servers.filter(({ program }) => program.signal("SIGTERM"));
    const exits = await Promise.all(running.map(({ program }) => program.exitWithin(60_000)));
    return [
      ...exits.flatMap(({ status }) => (status === 0 ? [] : `a stop ended with ${status}`)),
      ...this.#lines.filter((line) => /"level":"error"|EngineWarning|EngineError/.test(line)),
    ];
  }

  /** Returns how often the shop's own code has reported `what`. @param {string} what */
  count(what) {
    return this.#lines.filter((line) => line === `CHECK ${what}`).length;
  }

  /** Opens a session, on which all later calls to any process depend. @param {Server} server */
  async logIn(server) {
    const { token } = (await this.#post(server, "/auth/user/emailpass", USER)).body;
    const authorization = `Bearer ${token}`;
    const { headers } = await this.#post(server, "/auth/session", {}, { authorization });
    this.#headers.cookie = String(headers.get("set-cookie")?.split(";")[0]);
  }

  /** Calls the route in `shop/src/api`. @param {Server} server @param {string} action @param {string} id */
  async act(server, action, id) {
    return (await this.#post(server, `/check/${action}`, { id })).body.result;
  }

  /** @param {Server} server @param {number} count */
  async createProducts(server, count) {
    const options = [{ title: "Size", values: ["M"] }];
    for (let created = 0; created < count; created++) {
      const product = { title: `Shirt ${randomUUID()}`, options };
      this.products.push((await this.#post(server, "/admin/products", product)).body.product.id);
    }
  }

  /** @param {Server} server @param {string} path @param {object} json */
  async #post({ port }, path, json, more = {}) {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, {
      method: "POST",
      headers: { ...this.#headers, ...more },
      body: JSON.stringify(json),
      signal: AbortSignal.timeout(60_000),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path} failed with ${response.status}: ${text}`);
    return { headers: response.headers, body: JSON.parse(text) };
  }
}
