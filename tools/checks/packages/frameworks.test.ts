// @group interop
/**
 * `d-engine/framework` recognizes builds, helper processes and shutdowns by what each framework does.
 * None of that is a documented interface, so each assumption is tried against the real framework.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { ExampleApp, type ExampleServer } from "./example-app.ts";

/** Notes its events in a file, because frameworks hide the output of their workers. */
const shop = `import { once } from "node:events";
  import { appendFileSync } from "node:fs";
  import { setTimeout as sleep } from "node:timers/promises";
  import { runInBackground, startEngine } from "d-engine/framework";
  import { queue } from "d-engine/jobs";
  const note = (event) => appendFileSync(process.env.EVENTS, event + " " + process.pid + "\\n");
  const engine = await startEngine(process.env.DATA_DIR);
  const client = engine.client();
  void engine.closed.then(() => note("closed"));
  // Next.js has a listener of the same name.
  export async function cleanup() {
    note("cleaning");
    await sleep(500);
    await client.put("cleaned", "yes");
    note("cleaned");
  }
  await runInBackground("shop", async (signal) => {
    note("working");
    if (process.env.CLEANUP_EVENT) process.on(process.env.CLEANUP_EVENT, cleanup);
    queue(client, "orders").work(async () => {
      note("began");
      await once(signal, "abort");
      note("stopping");
      await sleep(300);
      await client.put("shipped", "yes");
      note("ended");
    });
    await queue(client, "orders").add(null, { id: "a" });
  });
  note("loaded");
  let requests = 0;
  /** The second request of a server that is going to be stopped outlasts the signal. */
  export async function page() {
    if (process.env.CLEANUP_EVENT === undefined || ++requests < 2) return "open";
    note("asked");
    await new Promise((resolve) => process.prependOnceListener("SIGTERM", resolve));
    await sleep(300);
    note("served");
    return "open";
  }`;

const next = (version: string) => ({
  packages: [`next@${version}`, "react@~19.3.1", "react-dom@~19.3.1"],
  files: {
    "next.config.mjs": 'export default { serverExternalPackages: ["d-engine"] };',
    "instrumentation.js": `export async function register() {
      if (process.env.NEXT_RUNTIME === "nodejs") await import("./shop");
    }`,
    "app/[[...path]]/route.js": `import { page } from "../../shop";
      export const GET = async () => new Response(await page());`,
  },
  build: "next build",
  start: "node node_modules/next/dist/bin/next start --hostname 127.0.0.1",
  develop: "node node_modules/next/dist/bin/next dev --hostname 127.0.0.1",
});
const topLevelAwait = 'esbuild: { options: { target: "es2022" } }';
const prerender = 'prerender: { routes: ["/about"] }';
const nitroRoute = (path: string) => `import { page } from "${path}"; export default () => page();`;
const nitroPlugin = (path: string) => `import { cleanup } from "${path}";
  export default (nitro) => void nitro.hooks.hook("close", cleanup);`;

interface Framework {
  readonly packages: string[];
  /** The build must load the shop, and so must a request for `/`. */
  readonly files: Record<string, string>;
  readonly build: string;
  readonly start?: string;
  /** Set if `start` loads the shop only with the first request. This command loads it at once. */
  readonly startEagerly?: string;
  /** The event of `process` that starts the cleanup, if not SIGTERM. Empty if one of `files` does. */
  readonly cleanupEvent?: string;
  /** Set if the development server loads routes in a helper process. */
  readonly develop?: string;
}

const frameworks: Record<string, Framework> = {
  "Next.js 15": next("~15.5.31"),
  "Next.js 16": next("~16.5.3"),
  SvelteKit: {
    packages: [
      "@sveltejs/adapter-node@~6.0.6",
      "@sveltejs/kit@~3.7.0",
      "@sveltejs/vite-plugin-svelte@~7.4.0",
      "svelte",
      "vite",
    ],
    files: {
      "vite.config.js": `import adapter from "@sveltejs/adapter-node";
        import { sveltekit } from "@sveltejs/kit/vite";
        export default { plugins: [sveltekit({ adapter: adapter() })] };`,
      "src/app.html": "%sveltekit.head% %sveltekit.body%",
      "src/routes/about/+server.js": `import { page } from "../../../shop.js";
        export const prerender = true;
        export const GET = async () => new Response(await page());`,
      "src/routes/+server.js": 'export { GET } from "./about/+server.js";',
    },
    build: "vite build",
    start: "node build",
    cleanupEvent: "sveltekit:shutdown",
  },
  Nuxt: {
    packages: ["nuxt@~4.7.1"],
    files: {
      "nuxt.config.js": `export default { nitro: { ${topLevelAwait}, ${prerender} } };`,
      "server/shop.ts": shop,
      "server/routes/index.ts": nitroRoute("../shop"),
      "server/routes/about.ts": nitroRoute("../shop"),
      "server/plugins/shop.ts": nitroPlugin("../shop"),
    },
    cleanupEvent: "",
    build: "nuxt build",
    start: "node .output/server/index.mjs",
  },
  Nitro: {
    packages: ["nitropack@~2.14.0"],
    files: {
      "nitro.config.js": `export default { ${topLevelAwait}, ${prerender} };`,
      "routes/index.js": nitroRoute("../shop.js"),
      "routes/about.js": nitroRoute("../shop.js"),
      "plugins/shop.js": nitroPlugin("../shop.js"),
    },
    cleanupEvent: "",
    build: "nitro build",
    start: "node .output/server/index.mjs",
  },
  Astro: {
    packages: ["astro@~7.5.8", "@astrojs/node"],
    files: {
      "astro.config.js": `import node from "@astrojs/node";
        export default { adapter: node({ mode: "standalone" }) };`,
      "src/pages/about.js": `import { page } from "../../shop.js";
        export const GET = async () => new Response(await page());`,
      "src/pages/index.js": `export { GET } from "./about.js";
        export const prerender = false;`,
    },
    build: "astro build",
    start: "node dist/server/entry.mjs",
    startEagerly: "node --import ./shop.js dist/server/entry.mjs",
  },
  "React Router": {
    packages: [
      ...["react-router", "@react-router/dev", "@react-router/node", "@react-router/serve"].map(
        (name) => `${name}@~8.5.5`,
      ),
      ...["react", "react-dom", "isbot", "vite"],
    ],
    files: {
      "vite.config.js": `import { reactRouter } from "@react-router/dev/vite";
        export default { plugins: [reactRouter()] };`,
      "react-router.config.js": 'export default { prerender: ["/about"] };',
      "app/root.js": 'export { Outlet as default } from "react-router";',
      "app/routes.js": `import { index, route } from "@react-router/dev/routes";
        export default [index("page.js"), route("about", "page.js", { id: "about" })];`,
      "app/page.js": `import { page } from "../shop.js";
        export const loader = async () => new Response(await page());`,
    },
    build: "react-router build",
    start: "node_modules/.bin/react-router-serve build/server/index.js",
  },
  Vinxi: {
    packages: ["vinxi@~0.5.11"],
    files: {
      "app.config.js": `import { createApp } from "vinxi";
        export default createApp({
          server: { ${topLevelAwait}, ${prerender} },
          routers: [{ name: "server", type: "http", handler: "./handler.js", target: "server" }],
        });`,
      "handler.js": `import { eventHandler } from "vinxi/http";
        import { page } from "./shop.js";
        export default eventHandler(page);`,
    },
    build: "vinxi build",
  },
};

async function project({ files, packages }: Pick<Framework, "files" | "packages">) {
  const app = await ExampleApp.create({ "shop.js": shop, ...files }, packages);
  const settings = { DATA_DIR: join(app.folder, "data"), EVENTS: join(app.folder, ".events") };
  return {
    app,
    settings,
    /** Starts a new list of events. The function returns the processes that have noted `event`. */
    observe() {
      writeFileSync(settings.EVENTS, "");
      return (event: string) => {
        const lines = readFileSync(settings.EVENTS, "utf8").split("\n");
        return [...new Set(lines.filter((line) => line.startsWith(event)))];
      };
    },
  };
}

const textOf = async ({ url }: ExampleServer) => await (await fetch(url)).text();

it.for(Object.entries(frameworks))(
  "%s builds without the data, and its server stops in order",
  { timeout: 600_000 },
  async ([, framework]) => {
    const { app, settings, observe } = await project(framework);
    let who = observe();
    await app.run(`node_modules/.bin/${framework.build}`, { settings });
    expect(who("loaded")).not.toEqual([]);
    expect([who("working"), existsSync(settings.DATA_DIR)]).toEqual([[], false]);

    const variants = framework.develop ? [{}, { NEXT_MANUAL_SIG_HANDLE: "true" }] : [{}];
    for (const [at, variant] of framework.start ? variants.entries() : []) {
      who = observe();
      const own = { ...settings, ...variant, DATA_DIR: `${settings.DATA_DIR}-${at}` };
      const CLEANUP_EVENT = framework.cleanupEvent ?? "SIGTERM";
      const server = await app.serve(framework.start!, { ...own, CLEANUP_EVENT });
      expect(await textOf(server)).toBe("open");
      await expect.poll(() => who("began")).toHaveLength(1);
      const response = textOf(server);
      await expect.poll(() => who("asked")).toHaveLength(1);
      await server.stop("SIGTERM");
      expect(await response).toBe("open");
      const order = ["served", "stopping", "ended", "cleaning", "cleaned", "closed"];
      const events = who("").map((line) => line.split(" ")[0]!);
      expect(events.filter((event) => order.includes(event))).toEqual(order);
      expect(server.output()).not.toContain("D_ENGINE");
    }

    if (framework.startEagerly !== undefined) {
      who = observe();
      const server = await app.serve(framework.startEagerly, {
        ...settings,
        NODE_ENV: "production",
      });
      await expect.poll(() => who("began")).toHaveLength(1);
      // The request loads a second copy of the shop, from the bundle.
      expect(await textOf(server)).toBe("open");
      expect(who("stopping")).toEqual([]);
      expect(await server.stop("SIGTERM")).toBe(0);
      expect(who("ended")).toHaveLength(1);
    }

    if (framework.develop === undefined) return;
    who = observe();
    expect(await textOf(await app.serve(framework.develop, settings))).toBe("open");
    await expect.poll(() => who("loaded").length, { timeout: 60_000 }).toBeGreaterThan(1);
    expect(who("working")).toHaveLength(1);
  },
);

it.for(["3", "4"])("signal-exit %s does not disturb the stop", async (major) => {
  const main = `import { createServer } from "node:http";
      import * as library from "signal-exit";
      (library.onExit ?? library.default)(() => {});
      const { page } = await import("./shop.js");
      createServer(async (_, response) => response.end(await page())).listen(process.env.PORT, process.env.HOST);`;
  const packages = [`signal-exit@${major}`];
  const { app, settings, observe } = await project({ files: { "main.js": main }, packages });
  const who = observe();
  const server = await app.serve("node main.js", settings);
  expect(await textOf(server)).toBe("open");
  await expect.poll(() => who("began")).toHaveLength(1);
  expect(await server.stop("SIGTERM")).toBe(0);
  expect([who("ended").length, server.output()]).toEqual([1, ""]);
});
