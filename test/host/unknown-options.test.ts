// @group processes quick
/*
 * Walks the calls of the API reference, and gives each an option that it does not know. A new call is tested as
 * soon as the reference has it. It may need a receiver, or a sample for a new name of a parameter.
 */
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { connect } from "../../src/client/index.ts";
import { EmbeddedEngine, SharedEngine, ThreadedEngine } from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { publicNames, receiversOf, type Stage, samplesOf } from "./public-calls.ts";

const unknown = { noSuchOption: 1 };

/** The calls that are not walked, and why. */
const exempt = [
  // The user implements these.
  /^(?:Codec|Parser|Logger|StateMachine|StorageEngine|EngineOfApp)\./,
  // The engine calls these, through the interfaces that a user's storage and clock have too.
  /^(?:OpenedStorage\.|(?:File|Memory)Storage\.open|SimulatedClock\.(?:nowMs|wallMs|setTimer|defer))/,
  // The language calls these.
  /\[Symbol\./,
  // These follow another library, which ignores unknown options.
  /^(?:(?:new )?Redlock|Lock\.extend|ThrottlerStorage\.|enginePlugin|rateLimiter$)/,
  // The manual hands these to other libraries as callbacks, which then get further arguments.
  /^(?:Job\.(?:emit|progress)|isEngineError)$/,
];

interface PublicCall {
  readonly title: string;
  readonly page: string;
  readonly parameters: readonly string[];
}

function callsOf(page: string): PublicCall[] {
  const text = readFileSync(join(import.meta.dirname, `../../docs/api/${page}.md`), "utf8");
  const sections = text.matchAll(/^#{3,4} (.+)\n\n```typescript\n(?!type |const )([^`]+)```/gm);
  return [...sections].flatMap(([, title = "", signature = ""]) => {
    if (!signature.includes("(") || exempt.some((one) => one.test(title))) return [];
    return page === "adapters" && title.startsWith("Lock.")
      ? []
      : [{ title, page, parameters: parametersOf(signature) }];
  });
}

/** Returns the names in the first list of parameters. */
function parametersOf(signature: string): string[] {
  let [depth, list] = [0, ""];
  for (const char of signature.slice(signature.indexOf("(")).replaceAll("=>", "")) {
    if ("([{<".includes(char)) depth += 1;
    else if (")]}>".includes(char)) depth -= 1;
    else if (depth === 1) list += char;
    if (depth === 0) break;
  }
  const names = list.split(",").map((one) => /^\s*([.\w]+)\??:/.exec(one)?.[1]);
  return names.filter((name) => name !== undefined && name !== "...extra") as string[];
}

/** Adds the unknown option to the call's options, or after the last argument if it has none. */
function argumentsOf({ title, parameters }: PublicCall, samples: Record<string, unknown>) {
  const at = parameters.findLastIndex((name) =>
    /^(?:options|settings|beside|config|given|parts|range|fault)$/.test(name),
  );
  const given = parameters.map((name, index) => {
    const key = [`${title} ${name}`, name].find((one) => one in samples);
    if (index === at) return { ...(key && (samples[key] as object)), ...unknown };
    return samples[key ?? expect.unreachable(`add a sample for "${name}" to public-calls.ts`)];
  });
  return at >= 0 || parameters.at(-1)?.startsWith("...") ? given : [...given, unknown];
}

const pages = readFileSync(join(import.meta.dirname, "../../docs/api/README.md"), "utf8");
const calls = [...new Set(pages.match(/(?<=\]\()\w+(?=\.md)/g))]
  .filter((page) => page !== "README")
  .flatMap(callsOf);

const stack = new AsyncDisposableStack();
let stage: Stage;
beforeAll(async () => {
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), "d-engine-"))).path;
  const settings = { segmentBytes: 4 * 1024 * 1024 };
  const listen = `127.0.0.1:${await freePort()}`;
  const engine = stack.use(await EmbeddedEngine.start(join(folder, "a"), { ...settings, listen }));
  const shared = stack.use(await SharedEngine.start(join(folder, "b"), settings));
  const threaded = stack.use(await ThreadedEngine.start(join(folder, "c"), settings));
  stage = { engine, shared, threaded, remote: stack.use(await connect([listen])), folder };
});
afterAll(() => stack.disposeAsync());

describe("an unknown option", () => {
  it("is tried on every page of the reference", () => {
    expect(new Set(calls.map(({ page }) => page)).size).toBe(8);
    expect(calls.length).toBeGreaterThan(200);
  });

  it.each(calls)("is refused by $title", async (call) => {
    const [, isNew, type = "", name = ""] = /^(new )?(?:(\w+)\.)?(\w+)$/.exec(call.title)!;
    const isStatic = name in Object(publicNames[type]);
    for (const receiver of receiversOf(isStatic ? "" : type, stage)) {
      const given = argumentsOf(call, samplesOf(stage));
      const thrown = await receiver((object) => {
        const holder = isStatic ? publicNames[type] : object;
        const method = Object(holder)[name];
        return isNew ? Reflect.construct(method, given) : Reflect.apply(method, holder, given);
      });
      expect(String(thrown)).toContain("noSuchOption");
    }
  });

  it.each<[string, (jobs: ReturnType<typeof queue>, stage: Stage) => unknown]>([
    ["a backoff", (jobs) => jobs.add(1, { backoff: unknown })],
    ["a job of addMany", (jobs) => jobs.addMany([{ data: 1 }, { data: 2, ...unknown }])],
    ["a rate", (jobs) => jobs.configure({ group: { rate: { max: 1, perMs: 1, ...unknown } } })],
    ["a retention", (jobs) => jobs.configure({ keep: { failed: unknown } })],
    ["stepDefaults", (jobs) => jobs.work(() => undefined, { stepDefaults: unknown })],
    ["defaults", (_, { remote }) => queue(remote, "q", { defaults: unknown })],
    ["a range of keys", (_, { remote }) => remote.deleteRange({ start: "a", ...unknown })],
    ["a prefix", (_, { remote }) => remote.deleteRange({ prefix: "a", ...unknown })],
    [
      "a nested transaction",
      (_, { remote }) =>
        remote
          .txn()
          .then({ kind: "txn", ...unknown })
          .commit(),
    ],
    [
      "a comparison",
      (_, { remote }) =>
        remote
          .txn()
          .if({ key: "a", version: { less: 1, ...unknown } })
          .commit(),
    ],
    [
      "a member",
      (_, { engine }) => engine.admin.addMember({ id: 2, address: engine.address!, ...unknown }),
    ],
    ["a second start", (_, { folder }) => SharedEngine.start(join(folder, "b"), unknown)],
    ["tls", (_, { engine }) => connect([engine.address!], { tls: unknown })],
  ])("is refused in %s, without an effect", async (_, call) => {
    const { remote } = stage;
    await remote.put("a", "kept");
    const jobs = queue(remote, "nested");
    await expect(Promise.try(call, jobs, stage)).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      outcome: "rejected",
      message: expect.stringContaining("noSuchOption"),
    });
    expect([await remote.getString("a"), await jobs.status()]).toEqual(["kept", undefined]);
  });
});
