import { type EntryOf, type Finding, keyOf } from "./feature-events.ts";
import type { JournalIndex } from "./journal-index.ts";
import { childName, type QueueName, resultOf, type Script } from "./script.ts";
import { labelOf } from "./script-run.ts";
import { append, type Claim, isFinished, type Life, type StoreHistory } from "./store-history.ts";

export interface Evidence {
  readonly journal: JournalIndex;
  readonly store: StoreHistory;
  /** False if the round was cut short, so that the journal and the store may end at different times. */
  readonly isDrained: boolean;
}

/** Delays follow the wall clock in whole milliseconds, and the journal follows a monotonic one. */
const slackMs = 10;

/** Compares what handlers and callers have seen with the store's history. */
export function* checkFeatures(evidence: Evidence): Generator<Finding> {
  yield* checkSteps(evidence);
  yield* checkValues(evidence);
  yield* checkEffects(evidence);
  yield* checkSignals(evidence);
  yield* checkWaitTimes(evidence);
  yield* checkRetryTimes(evidence);
  yield* checkChildren(evidence);
  yield* checkChildResults(evidence);
  yield* checkDedupe(evidence);
  yield* checkAdds(evidence);
  for (const life of evidence.store.lives.values()) {
    yield* checkRuns(life, evidence);
    yield* checkEnd(life, evidence);
  }
}

/**
 * A run that has lost its claim may be about to call a step that a later run stores. So only calls in
 * the run that has stored the step, or in a later one, count.
 */
function* checkSteps({ journal, store }: Evidence): Generator<Finding> {
  const calls = new Set<string>();
  for (const { key, token } of journal.all("ran")) {
    const [stored] = store.stored.get(key) ?? [];
    const got = journal.got.get(key)?.find((one) => one.token < token);
    if (got !== undefined || (stored !== undefined && stored.revision < token))
      yield ["step", `${key} ran at ${token}, but was stored at ${stored?.revision}`];
    if (calls.has(`${key}@${token}`)) yield ["step", `${key} ran twice at ${token}`];
    calls.add(`${key}@${token}`);
  }
  for (const [key, writes] of store.stored) {
    if (writes.some(({ value }) => value !== writes[0]!.value))
      yield ["value", `${key} was stored as ${writes.map(({ value }) => labelOf(value))}`];
  }
}

function* checkValues({ journal, store }: Evidence): Generator<Finding> {
  for (const [key, gots] of journal.got) {
    const values = new Set(gots.map(({ value }) => value));
    if (values.size > 1) yield ["value", `${key} returned ${JSON.stringify([...values])}`];
    for (const { operation, value, id, token } of gots) {
      if (operation !== "step") continue;
      const stored = store.stored.get(key)?.[0]?.value;
      if (stored === undefined || labelOf(stored) !== value)
        yield ["value", `${key} returned ${value}, which is not what the store has`];
      const name = scriptAt(store.lives.get(id)!, token).name;
      if (!value?.endsWith(`@${name}`))
        yield ["value", `${name} got ${value}, a step of other data`];
    }
  }
}

/** Each effect must have been written at exactly the revisions of its cause. */
function* checkEffects({ journal, store }: Evidence): Generator<Finding> {
  const causes = new Map<string, number[]>();
  for (const [key, [first]] of store.stored)
    if (first!.value.includes(" writes ")) append(causes, key, first!.revision);
  const inTransactions = journal.all("sent").filter(({ inTransaction }) => inTransaction);
  for (const { key, value } of inTransactions) {
    const [stored] = store.stored.get(key) ?? [];
    if (stored?.value === value) append(causes, value, stored.revision);
  }
  for (const life of store.lives.values()) {
    for (const { revision, record } of life.ends) {
      if (record?.state === "failed" || (record && scriptAt(life, revision).writes))
        append(causes, keyOf(life.id, record.state), revision);
    }
  }
  for (const key of new Set([...causes.keys(), ...store.effects.keys()])) {
    const due = causes.get(key) ?? [];
    const written = (store.effects.get(key) ?? []).map(({ revision }) => revision);
    if (String(due) !== String(written))
      yield ["writes", `${key} was written at [${written}] instead of [${due}]`];
  }
}

function* checkSignals({ journal, store }: Evidence): Generator<Finding> {
  const sends = new Map(journal.all("sent").map((sent) => [sent.value, sent]));
  for (const { id, key, value, outcome, mayTimeOut } of sends.values()) {
    const [stored] = store.stored.get(key) ?? [];
    if (outcome !== "unknown" && outcome !== (stored?.value === value))
      yield ["signal", `the send of ${value} gave ${outcome}, but ${stored?.value} was stored`];
    const other = journal.got.get(key)?.find((got) => got.value !== value);
    if (outcome === true && other?.operation === "wait")
      yield ["signal", `${value} was sent, but the wait returned ${other.value}`];
    // Only a job that has ended, or a wait that has, refuses a signal.
    const wasOver = store.lives.get(id)!.ends.some(({ record }) => record?.state !== "completed");
    const isSettled = stored !== undefined || mayTimeOut || journal.got.has(key.split("-")[0]!);
    if (outcome === false && !wasOver && !isSettled) yield ["signal", `${value} was refused`];
  }
  for (const { operation, key, value } of journal.all("got")) {
    if ((operation !== "wait" && operation !== "race") || value === null) continue;
    const isOwn = [key, `${key}-rival`].some((one) => store.stored.get(one)?.[0]?.value === value);
    if (!isOwn || sends.get(value)?.outcome === false)
      yield ["signal", `${key} returned ${value}, which was not sent to it, or was refused`];
  }
}

function* checkWaitTimes({ journal, store }: Evidence): Generator<Finding> {
  for (const [key, [got]] of journal.got) {
    const { atMs, dueInMs, id } = journal.reached.get(key)![0]!;
    if (got!.value !== null || dueInMs === undefined) continue;
    const { queue } = store.lives.get(id)!;
    const isExcused = got!.operation !== "wait" && wasHurried(journal, queue, atMs, got!.atMs);
    if (got!.atMs + slackMs < atMs + dueInMs && !isExcused)
      yield ["delay", `${key} ended after ${got!.atMs - atMs} of ${dueInMs} ms`];
  }
}

function* checkRetryTimes({ journal, store }: Evidence): Generator<Finding> {
  for (const entry of [...journal.all("threw"), ...journal.all("postponed")]) {
    const { id, token, atMs } = entry;
    const life = store.lives.get(id)!;
    const claim = life.claims.find((one) => one.token === token);
    const record = claim?.end?.record;
    // The attempt may have ended in another way first.
    if (record?.state !== "delayed") continue;
    const isThrown = entry.kind === "threw";
    if (isThrown ? !record.error?.message.endsWith(` at ${token}`) : record.timeoutMs) continue;
    if (!isThrown && usedAttempt(claim!)) yield ["attempts", `${id} was postponed at ${token}`];
    const dueMs = atMs + (isThrown ? entry.backoffMs : entry.delayMs) - slackMs;
    const isEarly = (run: EntryOf<"started">) =>
      run.queue === life.queue && run.token > claim!.end!.revision && run.atMs < dueMs;
    const pauses = !isThrown && entry.pauseQueue;
    // A job starts at once if it is canceled gracefully during its delay, or canceled and then retried.
    const wakes = [...life.cancellations, ...life.revivals];
    const wokenAt = Math.min(...wakes.filter((revision) => revision > claim!.end!.revision));
    const ownRuns = journal.started.get(id)!.filter((run) => run.token < wokenAt);
    const early = (pauses ? journal.all("started") : ownRuns).find(isEarly);
    if (early === undefined || (!pauses && wasHurried(journal, life.queue, atMs, early.atMs)))
      continue;
    const what = `${early.id} ran ${dueMs - early.atMs} ms early after ${id} ${entry.kind}`;
    yield ["delay", `${what} at ${token}: ${storyOf(life)}`];
  }
}

/** A child keeps its id, even through a retry of its parent. */
function* checkChildren({ store }: Evidence): Generator<Finding> {
  for (const [name, lives] of childrenByName(store)) {
    const parent = store.lives.get(scriptAt(lives[0]!).parentId!)!;
    if (lives.length > 1) yield ["child", `${name} was added as ${lives.map(({ id }) => id)}`];
    for (const { revision } of lives[0]!.data) {
      if (!parent.claims.some((claim) => holds(claim, revision)))
        yield ["child", `${name} was added at ${revision}, when its parent was not running`];
    }
  }
}

function* checkChildResults({ journal, store }: Evidence): Generator<Finding> {
  const children = childrenByName(store);
  for (const [key, [got]] of journal.got) {
    if (got!.operation !== "children") continue;
    const step = key.slice(got!.id.length + 1);
    for (const [index, mark] of [...(got!.value ?? "")].entries()) {
      const name = childName(got!.id, step, index);
      // A later end of the child counts only after a retry of its parent.
      const ends = children.get(name)?.[0]?.ends ?? [];
      const wasRetried = store.lives.get(got!.id)!.revivals.some((one) => one < got!.token);
      const due = ends.slice(0, wasRetried ? undefined : 1).map(markOf);
      if (!due.includes(mark))
        yield ["child", `the parent of ${name} got "${mark}" instead of "${due}"`];
    }
  }
}

function* checkDedupe({ store, isDrained }: Evidence): Generator<Finding> {
  const byKey = new Map<string, Life[]>();
  for (const life of store.lives.values()) {
    const { dedupe } = scriptAt(life);
    if (dedupe !== undefined) append(byKey, dedupe, life);
  }
  for (const [key, lives] of byKey) {
    const claims = lives.flatMap((life) => life.claims);
    for (const claim of claims) {
      if (claims.some((other) => other !== claim && holds(other, claim.token)))
        yield ["exclusive", `${key} has two claims at ${claim.token}`];
    }
    const data = lives.flatMap((life) => life.data).sort((a, b) => a.revision - b.revision);
    const ends = lives.flatMap((life) => life.ends).sort((a, b) => a.revision - b.revision);
    // Adds that share a transaction share a revision.
    const newest = data.filter(({ revision }) => revision === data.at(-1)!.revision);
    const result = ends.at(-1)?.record?.result;
    if (isDrained && !newest.some(({ script }) => result === resultJson(script)))
      yield ["newest", `${key} ended with ${result}, but its newest is ${newest[0]!.script.name}`];
  }
}

function* checkAdds({ journal, store }: Evidence): Generator<Finding> {
  for (const { id, name, notBeforeMs = 0, followedBy = [] } of journal.all("added")) {
    const life = store.lives.get(id);
    if (life === undefined) {
      yield ["ends", `${name} was acknowledged as ${id}, which was never stored`];
      continue;
    }
    if (!life.data.some(({ script }) => [name, ...followedBy].includes(script.name)))
      yield ["newest", `${name} was acknowledged, but ${id} never had its data`];
    const [first] = journal.started.get(id) ?? [];
    const isEarly = first !== undefined && first.atMs + slackMs < notBeforeMs;
    if (isEarly && !wasHurried(journal, life.queue, 0, first.atMs))
      yield ["delay", `${name} was debounced, but ran ${notBeforeMs - first.atMs} ms early`];
  }
}

function* checkRuns(life: Life, { journal, isDrained }: Evidence): Generator<Finding> {
  const { id, claims } = life;
  for (const { token, name, attempt } of journal.started.get(id) ?? []) {
    const claim = claims.find((one) => one.token === token);
    if (claim === undefined && !isDrained) continue;
    if (name !== scriptAt(life, token).name || attempt - 1 !== claim?.attemptsBefore)
      yield ["result", `${id} ran at ${token} as attempt ${attempt} of ${name}`];
  }
  for (const claim of claims) {
    if (claim.end?.record?.waits !== undefined && usedAttempt(claim))
      yield ["attempts", `${id} used an attempt to wait at ${claim.end.revision}`];
    if (life.data.some(({ revision }) => holds(claim, revision)))
      yield ["newest", `the data of ${id} was replaced while it ran at ${claim.token}`];
  }
}

function* checkEnd(life: Life, { journal, store, isDrained }: Evidence): Generator<Finding> {
  const { id, ends, record, addedAt } = life;
  const script = scriptAt(life);
  const job = `${script.name} (${id} in ${life.queue})`;
  const parent = script.parentId === undefined ? undefined : store.lives.get(script.parentId);
  const orphanedAt = parent?.ends.find(({ revision }) => revision > addedAt)?.revision;
  const last = ends.at(-1);
  // The round has not got as far as retrying it.
  if (record?.state === "failed" && !isDrained) return;
  if (record !== undefined && record.state !== "completed") {
    const why = JSON.stringify(isFinished(record) ? record.error?.message : record.waits);
    const isOrphan = orphanedAt !== undefined && last === undefined;
    yield [isOrphan ? "orphan" : "ends", `${job} is still ${record.state}: ${why}`];
  } else if (last?.record?.state !== "completed") {
    const wasCanceled = journal.all("canceling").some((one) => one.id === id);
    const stops = [orphanedAt!, ...(parent ? cancellationsFor(parent, addedAt) : [])];
    if (!wasCanceled && !stops.some((at) => at <= last!.revision))
      yield [
        "ends",
        `${job} has disappeared: ${storyOf(life)}; its parent: ${parent && storyOf(parent)}`,
      ];
  }
  for (const end of ends.filter((one) => one.record?.state === "completed")) {
    if (end !== last || end.record!.result !== resultJson(script))
      yield ["result", `${job} completed at ${end.revision} with ${end.record!.result}`];
  }
}

/**
 * Returns the parent's graceful cancellations that reach a child. One that was stored before the child
 * counts too, because a running parent adds children until it notices. It ends with the parent.
 */
function cancellationsFor({ cancellations, ends }: Life, childAddedAt: number): number[] {
  return cancellations.filter(
    (at) => !ends.some(({ revision }) => at <= revision && revision <= childAddedAt),
  );
}

function markOf({ record }: Life["ends"][number]): string {
  return record?.state === "completed" ? "+" : "-";
}

function childrenByName({ lives }: StoreHistory): Map<string, Life[]> {
  const children = new Map<string, Life[]>();
  for (const life of lives.values()) {
    const { name, parentId } = scriptAt(life);
    if (parentId !== undefined) append(children, name, life);
  }
  return children;
}

function scriptAt({ data }: Life, revision = Number.POSITIVE_INFINITY): Script {
  return data.filter((one) => one.revision <= revision).at(-1)!.script;
}

function resultJson({ name }: Script): string {
  return JSON.stringify(resultOf(name));
}

function holds({ token, end }: Claim, revision: number): boolean {
  return token <= revision && (end === undefined || revision < end.revision);
}

function usedAttempt({ attemptsBefore, end }: Claim): boolean {
  return end!.record!.attempts > attemptsBefore;
}

/** Whether a repair may have ended a delay between two times. */
function wasHurried(
  journal: JournalIndex,
  queue: QueueName,
  fromMs: number,
  toMs: number,
): boolean {
  return journal.all("hurried").some((one) => {
    return one.queue === queue && one.fromMs <= toMs + 1 && (!one.isKnown || one.atMs >= fromMs);
  });
}

/** Lists the revisions at which a job has changed, since a failed round leaves no store behind. */
function storyOf({ addedAt, claims, ends, revivals, cancellations }: Life): string {
  const events: [number, string][] = [
    [addedAt, "added"],
    ...claims.map(({ token }): [number, string] => [token, "claimed"]),
    ...ends.map(({ revision, record }): [number, string] => [revision, record?.state ?? "removed"]),
    ...revivals.map((revision): [number, string] => [revision, "revived"]),
    ...cancellations.map((revision): [number, string] => [revision, "canceled gracefully"]),
  ];
  return events
    .sort(([a], [b]) => a - b)
    .map(([at, what]) => `${what} at ${at}`)
    .join(", ");
}
