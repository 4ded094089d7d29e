// @group processes
import { rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { EmbeddedEngine, type EngineConfig } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { temporaryDirectory } from "./engine-in.ts";

const quick = { electionTimeoutMs: 300, heartbeatIntervalMs: 50, segmentBytes: 4 << 20 };
/** For tests in which a busy machine must not cause an election. */
const steady = { electionTimeoutMs: 1_500 };
const readyTimeoutMs = 20_000;

/** A three-member cluster whose settings change only when a member moves. */
class Trio implements AsyncDisposable {
  readonly engines = new Map<number, EmbeddedEngine>();
  readonly lines: string[] = [];
  readonly #base = temporaryDirectory();
  readonly #addresses: string[];
  readonly #config: Partial<EngineConfig>;

  private constructor(addresses: string[], config: Partial<EngineConfig>) {
    this.#addresses = addresses;
    this.#config = config;
  }

  static async start(config: Partial<EngineConfig> = {}): Promise<Trio> {
    const addresses: string[] = [];
    for (const _ of [1, 2, 3]) addresses.push(`127.0.0.1:${await freePort()}`);
    const trio = new Trio(addresses, config);
    await Promise.all([1, 2, 3].map((id) => trio.start(id)));
    await trio.of(1).waitReady({ timeoutMs: readyTimeoutMs });
    for (let n = 0; n < 20; n += 1) await trio.of(1).client().put(`key-${n}`, `${n}`);
    return trio;
  }

  of(id: number): EmbeddedEngine {
    return this.engines.get(id)!;
  }

  async start(id: number, signal?: AbortSignal): Promise<EmbeddedEngine> {
    const say = (line: string) => {
      this.lines.push(`${id}: ${line}`);
    };
    const engine = await EmbeddedEngine.start({
      ...quick,
      ...this.#config,
      dataDir: join(this.#base, String(id)),
      nodeId: id,
      initialCluster: this.#addresses.map((address, at) => `${at + 1}=${address}`).join(","),
      logger: { info: say, warn: say, error: say },
      signal,
    });
    this.engines.set(id, engine);
    return engine;
  }

  async lose(id: number): Promise<void> {
    await this.of(id).close();
    rmSync(join(this.#base, String(id)), { recursive: true });
  }

  /** Restarts these nodes at new addresses, which they keep on later restarts. */
  async move(...ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.of(id).close()));
    for (const id of ids) this.#addresses[id - 1] = `127.0.0.1:${await freePort()}`;
    await Promise.all(ids.map((id) => this.start(id)));
  }

  async leader(): Promise<EmbeddedEngine> {
    const running = [...this.engines.values()].find((engine) => engine.state === "running")!;
    const { leaderId } = await running.waitReady({ timeoutMs: readyTimeoutMs });
    return this.of(leaderId);
  }

  async follower(): Promise<number> {
    const { leaderId } = await this.of(1).waitReady({ timeoutMs: readyTimeoutMs });
    return leaderId === 3 ? 2 : 3;
  }

  /** Resolves when all members vote again and the node has every acknowledged write. */
  async isWholeAgain(id: number): Promise<void> {
    const engine = this.of(id);
    await engine.waitReady({ timeoutMs: readyTimeoutMs });
    const voters = () =>
      engine.localNode.membership.configuration.members.filter(({ status }) => status === "active");
    await expect.poll(() => voters().length, { timeout: readyTimeoutMs, interval: 20 }).toBe(3);
    const client = engine.client();
    for (let n = 0; n < 20; n += 1) {
      expect(await client.getString(`key-${n}`, { consistency: "linearizable" })).toBe(`${n}`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.engines.values()].map((engine) => engine.close()));
  }
}

describe("a member that lost its directory", () => {
  it("stops until an operator replaces it, then rejoins with the same settings", async () => {
    await using trio = await Trio.start();
    const lost = await trio.follower();
    await trio.lose(lost);
    const ended = await (await trio.start(lost)).closed;
    expect(ended).toMatchObject({
      code: "NODE_REPLACED",
      message: expect.stringContaining(`d-engine member replace ${lost}`),
    });
    await (await trio.leader()).admin.replaceMember(lost);
    await trio.start(lost);
    await trio.isWholeAgain(lost);
  });
});

describe("replacing a member manually", () => {
  it("is rejected for a running member although the leader changes meanwhile", async () => {
    await using trio = await Trio.start(steady);
    const leader = await trio.leader();
    const [running, next] = [1, 2, 3].filter((id) => id !== leader.identity.nodeId);
    await Promise.all([
      expect(leader.admin.replaceMember(running!, { timeoutMs: 30_000 })).rejects.toThrow(
        "is running",
      ),
      leader.admin.transferLeadership(next!),
    ]);
  });

  it("is rejected if the member is running or quorum would be lost", async () => {
    await using trio = await Trio.start(steady);
    const leader = await trio.leader();
    const [running, away] = [1, 2, 3].filter((id) => id !== leader.identity.nodeId);
    await expect(leader.admin.replaceMember(running!)).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining("is running"),
    });
    await trio.of(away!).close();
    const silence = async () => {
      const { peers } = await leader.admin.status();
      return peers.find(({ id }) => id === away)?.silentMs ?? 0;
    };
    await expect.poll(silence).toBeGreaterThan(2 * steady.electionTimeoutMs);
    await expect(leader.admin.replaceMember(running!, { force: true })).rejects.toMatchObject({
      code: "QUORUM_AT_RISK",
      outcome: "rejected",
    });
    await trio.start(away!);
    await trio.isWholeAgain(away!);
  });
});

describe("two members of a three-node cluster that both lost their directories", () => {
  it("wait for a leader and never serve requests without the third member's data", async () => {
    await using trio = await Trio.start({ replaceAfterMs: 1_000 });
    await trio.lose(1);
    await trio.lose(2);
    const end = new AbortController();
    const starts = [1, 2].map((id) => trio.start(id, end.signal));
    const ended = Promise.allSettled(starts);
    const waits = (id: number) =>
      trio.lines.some((line) => line.startsWith(`${id}: this node has no data and is waiting`));
    await expect.poll(() => waits(1) && waits(2), { timeout: readyTimeoutMs }).toBe(true);
    const third = trio.of(3).client();
    expect(await third.getString("key-7", { consistency: "eventual" })).toBe("7");
    await expect(third.getString("key-7", { timeoutMs: 1_000 })).rejects.toMatchObject({
      outcome: "rejected",
    });
    end.abort(new Error("enough"));
    expect((await ended).map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  });
});

describe("a member that lost its directory while replace_after_ms is set", () => {
  it("replaces itself automatically, even if every member loses its directory in turn", async () => {
    await using trio = await Trio.start({ replaceAfterMs: 1_000 });
    for (const id of [1, 2, 3]) {
      await trio.lose(id);
      await trio.start(id);
      await trio.isWholeAgain(id);
    }
  });

  it("replaces itself automatically even if it is not an initial member", async () => {
    const replaceAfterMs = 1_000;
    const at = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const base = temporaryDirectory();
    const start = (id: number) =>
      EmbeddedEngine.start({
        ...{
          ...quick,
          replaceAfterMs,
          nodeId: id,
          dataDir: join(base, `${id}`),
          listen: at[id - 1],
        },
        ...(id === 1 ? {} : { join: at[0], joinAs: "readOnly" as const }),
      });
    await using first = await start(1);
    await first.waitReady({ timeoutMs: readyTimeoutMs });
    await first.client().put("a", "b");
    await (await start(2)).close();
    rmSync(join(base, "2"), { recursive: true });
    await using second = await start(2);
    await second.waitReady({ timeoutMs: readyTimeoutMs });
    expect(await second.client().getString("a")).toBe("b");
  });

  it("rejoins with a new directory if it was replaced while it was down", async () => {
    await using trio = await Trio.start({ replaceAfterMs: 1_000 });
    const away = await trio.follower();
    const { instanceId } = trio.of(away).identity;
    await trio.of(away).close();
    await (await trio.leader()).admin.replaceMember(away);
    const back = await trio.start(away);
    expect(back.identity.instanceId).not.toBe(instanceId);
    await trio.isWholeAgain(away);
    expect(trio.lines).toContainEqual(
      expect.stringContaining("moved the contents of the outdated data directory to"),
    );
  });

  it("rejoins with a new directory even if all other members have changed address", async () => {
    await using trio = await Trio.start({ replaceAfterMs: 1_000 });
    const away = await trio.follower();
    const { instanceId } = trio.of(away).identity;
    await trio.of(away).close();
    await (await trio.leader()).admin.replaceMember(away);
    await trio.move(...[1, 2, 3].filter((id) => id !== away));
    const back = await trio.start(away);
    expect(back.identity.instanceId).not.toBe(instanceId);
    await trio.isWholeAgain(away);
  });
});
