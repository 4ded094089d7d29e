import type { EngineClient } from "d-engine";
import type { QueueName, Script } from "./script.ts";
import { EFFECTS } from "./script-run.ts";

export const JOBS_ROOT = "_coordination/jobs/";

/** A put, or without a value a delete. */
export interface StoreChange {
  readonly revision: number;
  readonly key: string;
  readonly value?: string;
}

/** The part of a job's stored record that the checks read. */
export interface JobRecord {
  readonly state: "waiting" | "delayed" | "completed" | "failed";
  readonly attempts: number;
  readonly timeoutMs?: number;
  readonly error?: { readonly name: string; readonly message: string };
  readonly result?: string;
  readonly waits?: readonly { readonly kind: string; readonly name: string }[];
}

export interface Claim {
  readonly token: number;
  readonly attemptsBefore: number;
  /** The revision that has ended the claim, and the record that it has left. */
  end?: { readonly revision: number; readonly record: JobRecord | undefined };
}

/** All that has happened to a job in the store. Numbers are revisions. */
export interface Life {
  readonly queue: QueueName;
  readonly id: string;
  readonly addedAt: number;
  readonly data: { readonly revision: number; readonly script: Script }[];
  readonly claims: Claim[];
  /** Each time that it has finished, or without a record was removed unfinished. */
  readonly ends: { readonly revision: number; readonly record: JobRecord | undefined }[];
  readonly revivals: number[];
  /** Each graceful cancellation. The job passes it on to its children before it ends. */
  readonly cancellations: number[];
  record: JobRecord | undefined;
}

export interface Written {
  readonly revision: number;
  readonly value: string;
}

const ofJob = /^_coordination\/jobs\/(\w+)\/(data|job|open\/active)\/(.*)$/;
/** The job's id follows its length. */
const ofCancellation = /^_coordination\/jobs\/\w+\/step\/(?:a.|b..)(.*)\/cancel$/;
const ofStep = /^_coordination\/jobs\/\w+\/step\/.*\/own\/(?:step|signal)\//;

/** Replays the store from its first revision, and returns the changes that the checks read. */
export async function readChanges(client: EngineClient): Promise<StoreChange[]> {
  const { revision: last } = await client.put("end", "");
  const changes: StoreChange[] = [];
  for await (const batch of client.watch({ prefix: "" }, { fromRevision: 1 })) {
    for (const event of batch.events) {
      const key = Buffer.from(event.kind === "put" ? event.record.key : event.key).toString();
      const isRead = [ofJob, ofStep, ofCancellation].some((pattern) => pattern.test(key));
      if (!isRead && !key.startsWith(EFFECTS)) continue;
      const value = event.kind === "put" && { value: Buffer.from(event.record.value).toString() };
      changes.push({ revision: event.revision, key, ...value });
    }
    if (batch.revision >= last) break;
  }
  return changes;
}

/** The store's history, by job. It shows what has committed together, and in which order. */
export class StoreHistory {
  readonly lives = new Map<string, Life>();
  /** The values of steps and signals, by `JOB:NAME`. */
  readonly stored = new Map<string, Written[]>();
  readonly effects = new Map<string, Written[]>();

  constructor(changes: readonly StoreChange[]) {
    // A claim's end needs the record of the same revision.
    const rank = ({ key }: StoreChange) => Number(key.includes("/open/active/"));
    const sorted = [...changes].sort((a, b) => a.revision - b.revision || rank(a) - rank(b));
    for (const change of sorted) {
      const { revision, key, value } = change;
      const [, queue, part, id] = ofJob.exec(key) ?? [];
      const [, canceled] = ofCancellation.exec(key) ?? [];
      if (id !== undefined) applyTo(this.#lifeOf(queue as QueueName, id, revision), part!, change);
      else if (value === undefined) continue;
      else if (canceled !== undefined) this.lives.get(canceled)!.cancellations.push(revision);
      else if (key.startsWith(EFFECTS))
        append(this.effects, key.slice(EFFECTS.length), { revision, value });
      else {
        const { result } = JSON.parse(value) as { result?: string };
        if (result) append(this.stored, result.split("@", 1)[0]!, { revision, value: result });
      }
    }
  }

  #lifeOf(queue: QueueName, id: string, addedAt: number): Life {
    const empty = { data: [], claims: [], ends: [], revivals: [], cancellations: [] };
    const life = this.lives.get(id) ?? { queue, id, addedAt, record: undefined, ...empty };
    this.lives.set(id, life);
    return life;
  }
}

export function isFinished(record: JobRecord | undefined): boolean {
  return record?.state === "completed" || record?.state === "failed";
}

export function append<Value>(lists: Map<string, Value[]>, key: string, value: Value): void {
  if (!lists.get(key)?.push(value)) lists.set(key, [value]);
}

function applyTo(life: Life, part: string, { revision, value }: StoreChange): void {
  const parsed = value === undefined ? undefined : JSON.parse(value);
  if (part === "data") {
    if (parsed !== undefined) life.data.push({ revision, script: parsed });
  } else if (part === "job") {
    const record = parsed as JobRecord | undefined;
    const wasFinished = isFinished(life.record);
    if (isFinished(record) || (!record && !wasFinished)) life.ends.push({ revision, record });
    // A retry of its parent adds a removed child again.
    else if (record && (wasFinished || (!life.record && life.ends.length > 0)))
      life.revivals.push(revision);
    life.record = record;
  } else {
    const last = life.claims.at(-1);
    if (parsed === undefined) last!.end = { revision, record: life.record };
    else if (last === undefined || last.end !== undefined)
      life.claims.push({ token: revision, attemptsBefore: life.record?.attempts ?? 0 });
  }
}
