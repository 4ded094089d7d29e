import { PODS, type PodSet, type PodTemplate } from "./pod-set.js";
import type { ServiceGaps } from "./service-gaps.js";

export interface ActOptions {
  readonly pods: PodSet;
  /** What pods of this version are made from. */
  readonly today: PodTemplate;
  /** Measures during the act. */
  readonly gaps: ServiceGaps;
}

/** What may happen to three pods, under load, one after the other. */
export const POD_ACTS = {
  /** `kill -9` of leaders, which start again in their pods: what the other acts are compared with. */
  failover: ({ pods }) => repeat(2, () => restartLeader(pods)),
  /** A new pod for each, with the volume of the one before. */
  rolling: ({ pods }) => inTurn((pod) => replace(pods, pod)),
  /** The same without volumes. */
  empty: ({ pods }) => inTurn((pod) => replace(pods, pod, () => pods.emptyVolume(pod))),
  /** All pods go at once, and their volumes are attached to new ones. Measured is the time from when those listen. */
  together: ({ pods, gaps }) => replaceAll(pods, gaps),
  /** From the first release, and what its manifest gives each pod, to this version and one configuration. */
  upgrade: async ({ pods, today }) => {
    pods.template = today;
    await inTurn((pod) => replace(pods, pod));
  },
} as const satisfies Record<string, (options: ActOptions) => Promise<void>>;

export type PodAct = keyof typeof POD_ACTS;

/** There is always a majority, and leaders hand over: no call may fail. */
export const IN_TURN: ReadonlySet<PodAct> = new Set(["rolling", "empty", "upgrade"]);

async function repeat(times: number, work: () => Promise<void>): Promise<void> {
  for (let time = 0; time < times; time++) await work();
}

/** The last one first, as a StatefulSet does; each when the one before is ready. */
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
  gaps.beginAgain();
  await Promise.all(PODS.map((pod) => pods.ready(pod)));
}
