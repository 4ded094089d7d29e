import { PODS, type PodSet, type PodTemplate } from "./pod-set.ts";
import type { ServiceGaps } from "./service-gaps.ts";

export interface ActOptions {
  readonly pods: PodSet;
  /** The pod template of the current version. */
  readonly today: PodTemplate;
  /** Measures write outages during the operation. */
  readonly gaps: ServiceGaps;
}

/** The operations ("acts") that can be applied to three pods under load. */
export const POD_ACTS = {
  /** Kills the leader and restarts it in the same pod. The baseline for the other acts. */
  failover: ({ pods }) => repeat(2, () => restartLeader(pods)),
  /** Replaces each pod in turn, keeping its volume. */
  rolling: ({ pods }) => inTurn((pod) => replace(pods, pod)),
  /** Replaces each pod in turn, with an empty volume. */
  empty: ({ pods }) => inTurn((pod) => replace(pods, pod, () => pods.emptyVolume(pod))),
  /**
   * Replaces all pods at once, keeping their volumes. The outage is measured from when all are
   * listening.
   */
  together: ({ pods, gaps }) => replaceAll(pods, gaps),
  /** Upgrades from the last release to this checkout. */
  upgrade: async ({ pods, today }) => {
    pods.template = today;
    await inTurn((pod) => replace(pods, pod));
  },
} as const satisfies Record<string, (options: ActOptions) => Promise<void>>;

export type PodAct = keyof typeof POD_ACTS;

/** Acts that keep a majority and transfer leadership, so no call may fail. */
export const IN_TURN: ReadonlySet<PodAct> = new Set(["rolling", "empty", "upgrade"]);

async function repeat(times: number, work: () => Promise<void>): Promise<void> {
  for (let time = 0; time < times; time++) await work();
}

/** Goes from the highest ordinal down, one pod at a time, as a StatefulSet does. */
async function inTurn(work: (pod: number) => Promise<void>): Promise<void> {
  for (const pod of [...PODS].reverse()) await work(pod);
}

async function restartLeader(pods: PodSet): Promise<void> {
  const { leader } = pods;
  await pods.restart(leader);
  await pods.ready(leader);
}

async function replace(pods: PodSet, pod: number, meanwhile?: () => void): Promise<void> {
  await pods.delete(pod);
  meanwhile?.();
  pods.create(pod);
  await pods.ready(pod);
}

async function replaceAll(pods: PodSet, gaps: ServiceGaps): Promise<void> {
  await Promise.all(PODS.map((pod) => pods.delete(pod)));
  for (const pod of PODS) pods.create(pod);
  await Promise.all(PODS.map((pod) => pods.listening(pod)));
  gaps.reset();
  await Promise.all(PODS.map((pod) => pods.ready(pod)));
}
