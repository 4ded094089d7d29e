import { isEngineError } from "../../base/errors.ts";
import type {
  ClusterAdmin,
  ClusterMembers,
  NodeReport,
} from "../../client/api/admin/cluster-admin.ts";
import type { MemberInfo } from "../../client/api/client-types.ts";

/** A node's current status, or how long it has been unreachable. */
export type PolledNode =
  | {
      readonly kind: "answers";
      readonly address: string;
      /** `undefined` if the node is not a member. */
      readonly member: MemberInfo | undefined;
      readonly report: NodeReport;
      /** Round-trip time of the status request. */
      readonly latencyMs: number;
    }
  | {
      readonly kind: "silent";
      readonly address: string;
      /** `undefined` for a configured endpoint while the membership is still unknown. */
      readonly member: MemberInfo | undefined;
      /** Time since the node last responded, or since it was first polled. */
      readonly silentMs: number;
      readonly reason: string;
    };

export interface ClusterPollerSetup {
  readonly endpoints: readonly string[];
  readonly connect: (endpoints: readonly string[]) => ClusterAdmin;
  readonly nowMs: () => number;
}

type PollResult = PollSuccess | PollFailure;

interface PollSuccess {
  readonly address: string;
  readonly report: NodeReport;
  readonly latencyMs: number;
}

interface PollFailure {
  readonly address: string;
  readonly report: undefined;
  readonly reason: string;
}

interface AskOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/**
 * Polls each member directly, so that no node's status depends on another node. The member list
 * comes from any node, and the last known list is used while no node responds. A node that missed
 * the last poll is probed in the background, so that it does not delay the others. It reappears in
 * the first poll after it responds.
 */
export class ClusterPoller implements AsyncDisposable {
  readonly #setup: ClusterPollerSetup;
  readonly #discovery: ClusterAdmin;
  /** Connections by address. */
  readonly #nodes = new Map<string, ClusterAdmin>();
  /** When each member or endpoint last responded, or was first polled. */
  readonly #heardMs = new Map<number | string, number>();
  #members: ClusterMembers | undefined;
  /** The nodes that failed their last poll, by address. */
  readonly #silent = new Map<string, PollFailure>();
  /** Background requests in flight: node addresses, or "members" for discovery. */
  readonly #inBackground = new Set<string>();

  constructor(setup: ClusterPollerSetup) {
    this.#setup = setup;
    this.#discovery = setup.connect(setup.endpoints);
  }

  /** Resolves within about `timeoutMs` (twice that on the first call). Rejects only on abort. */
  async poll(options: AskOptions): Promise<readonly PolledNode[]> {
    if (this.#members === undefined) await this.#discover(options);
    else this.#runInBackground("members", options, () => this.#discover(options));
    const addresses = new Set(this.#members?.members.map(({ address }) => address));
    for (const endpoint of this.#setup.endpoints) addresses.add(endpoint);
    await this.#forgetOthers(addresses);
    const answers = [...addresses].map((address) => {
      const silent = this.#silent.get(address);
      if (silent === undefined) return this.#ask(address, options);
      this.#runInBackground(address, options, () => this.#ask(address, options));
      return silent;
    });
    return this.#polledNodes(await Promise.all(answers));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#forgetOthers(new Set());
    await this.#discovery.close();
  }

  async #discover(options: AskOptions): Promise<void> {
    try {
      const members = await this.#discovery.members(options);
      // A partitioned node may report an outdated membership.
      if (members.version >= (this.#members?.version ?? 0)) this.#members = members;
    } catch (error) {
      options.signal.throwIfAborted();
      if (!isEngineError(error)) throw error;
    }
  }

  async #ask(address: string, options: AskOptions): Promise<PollResult> {
    const node = this.#nodes.get(address) ?? this.#setup.connect([address]);
    this.#nodes.set(address, node);
    const sinceMs = this.#setup.nowMs();
    try {
      const report = await node.status(options);
      this.#silent.delete(address);
      return { address, report, latencyMs: this.#setup.nowMs() - sinceMs };
    } catch (error) {
      options.signal.throwIfAborted();
      if (!isEngineError(error)) throw error;
      // Show the last attempt's error rather than the retry error that wraps it.
      const { message } = isEngineError(error.cause) ? error.cause : error;
      const silent = { address, report: undefined, reason: message };
      this.#silent.set(address, silent);
      return silent;
    }
  }

  /**
   * Runs `ask` in the background unless a request for `what` is already in flight. An unexpected
   * error crashes the process, as in `poll`.
   */
  #runInBackground(what: string, { signal }: AskOptions, ask: () => Promise<unknown>): void {
    if (this.#inBackground.has(what)) return;
    this.#inBackground.add(what);
    ask().then(
      () => this.#inBackground.delete(what),
      (error: unknown) => {
        if (!signal.aborted) throw error;
      },
    );
  }

  #polledNodes(answers: readonly PollResult[]): readonly PolledNode[] {
    const members = this.#members?.members ?? [];
    const at = (wanted: string): PollResult | undefined =>
      answers.find(({ address }) => address === wanted);
    const ofMembers = members.map((member) => {
      const own = answers.filter(({ report }) => report?.nodeId === member.id);
      const answer = own.find(({ address }) => address === member.address) ?? own[0];
      return this.#polledNode(member.id, member, answer ?? at(member.address), member.address);
    });
    // A configured endpoint may point to a removed node or to another cluster.
    const others = answers.filter(({ address, report }) => {
      if (members.some((member) => member.address === address)) return false;
      if (report === undefined) return members.length === 0;
      return !members.some(({ id }) => id === report.nodeId);
    });
    return [
      ...ofMembers,
      ...others.map((answer) =>
        this.#polledNode(answer.address, undefined, answer, answer.address),
      ),
    ];
  }

  #polledNode(
    key: number | string,
    member: MemberInfo | undefined,
    answer: PollResult | undefined,
    address: string,
  ): PolledNode {
    const nowMs = this.#setup.nowMs();
    const isOwn = member === undefined || answer?.report?.nodeId === member.id;
    if (answer?.report !== undefined && isOwn) {
      this.#heardMs.set(key, nowMs);
      const { report, latencyMs } = answer;
      return { kind: "answers", address, member, report, latencyMs };
    }
    const heardMs = this.#heardMs.get(key) ?? nowMs;
    this.#heardMs.set(key, heardMs);
    return {
      kind: "silent",
      address,
      member,
      silentMs: nowMs - heardMs,
      reason: whySilent(answer),
    };
  }

  async #forgetOthers(addresses: ReadonlySet<string>): Promise<void> {
    for (const [address, node] of this.#nodes) {
      if (addresses.has(address)) continue;
      this.#nodes.delete(address);
      this.#silent.delete(address);
      await node.close();
    }
  }
}

function whySilent(answer: PollResult | undefined): string {
  if (answer === undefined) return "it has not been asked yet";
  if (answer.report === undefined) return answer.reason;
  return `${answer.address}: node ${answer.report.nodeId} answers there`;
}
