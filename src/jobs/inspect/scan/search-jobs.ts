import { EngineError } from "../../../base/errors.ts";
import { textOf } from "../../../base/text.ts";
import type { SearchOptions, SearchPage } from "../../api/search-types.ts";
import { countWithin } from "../../store/bulk.ts";
import { spanOf } from "../../store/queue-keys.ts";
import { PAGE_BYTES_MAX } from "../../store/read-jobs.ts";
import type { InspectedState } from "../queue-inspector.ts";
import type { JobSource, Matches, SourceEntry } from "./job-source.ts";
import { textMatcher } from "./text-matcher.ts";

const scanMax = { jobs: 10_000, bytes: 16 * 1024 * 1024 };
const pageJobs = 250;
/** The cursor before the first job, and the start of the other cursors of a search without a state. */
const [atStart, byId] = ["start", "id/"];

interface Candidate extends SourceEntry {
  readonly data: Uint8Array | undefined;
  /** The number of jobs after this one. */
  readonly left: number;
}

/** Reads the whole jobs. Its `next` differs from the given one if they do not all fit on a page. */
type Load<Job> = (matches: Matches) => Promise<Pick<SearchPage<Job>, "jobs" | "next">>;

/** Scans the data of a queue's jobs for a text, up to the limits of one call. */
export async function searchJobs<State extends InspectedState, Job>(
  source: JobSource<State>,
  text: string,
  options: SearchOptions<State>,
  load: Load<Job>,
): Promise<SearchPage<Job>> {
  const state: State | undefined = options.state ?? undefined;
  const after = options.after ?? undefined;
  const { count: total } = await (state === undefined
    ? source.range(spanOf(source.dataPrefix), { countOnly: true })
    : source.page(state, undefined, 1));
  const [matches, exactId] = [textMatcher(text), text.trim()];
  const from = after === atStart ? undefined : after;
  const found = after === undefined ? await withId(source, exactId, state, total) : [];
  let last = { cursor: after ?? atStart, left: total };
  let [jobs, bytes, foundBytes, isCut] = [0, 0, 0, false];
  for await (const job of state === undefined ? all(source, from) : inState(source, state, from)) {
    const isFull = found.length >= (options.limit ?? 100) || foundBytes >= PAGE_BYTES_MAX;
    isCut = isFull || jobs >= scanMax.jobs || bytes >= scanMax.bytes;
    if (isCut) break;
    last = job;
    jobs += 1;
    bytes += job.data?.length ?? 0;
    if (job.data === undefined || job.id === exactId || !matches(job.id, textOf(job.data)))
      continue;
    found.push(job);
    foundBytes += job.data.length;
  }
  const page = await load({ entries: found, next: isCut ? last.cursor : undefined });
  const { left } = found.find(({ cursor }) => cursor === page.next) ?? last;
  return { ...page, scanned: page.next === undefined ? total : Math.max(0, total - left), total };
}

/** A pasted id finds its job at once, however long the queue is. */
async function withId(
  source: JobSource<never>,
  id: string,
  state: InspectedState | undefined,
  left: number,
): Promise<Candidate[]> {
  const [job] = await source.records([id]);
  if (job === undefined || job.state !== (state ?? job.state)) return [];
  return [{ id, cursor: atStart, bytes: job.bytes, data: undefined, left }];
}

/** Goes by id, so that a job is seen once even if it changes its state. */
async function* all(source: JobSource<never>, after: string | undefined): AsyncIterable<Candidate> {
  const { dataPrefix } = source;
  const span = { ...spanOf(dataPrefix) };
  if (after !== undefined) span.end = dataPrefix + keyEndOf(after);
  for (let more = true; more;) {
    const page = await source.range(span, { limit: pageJobs, order: "descending" });
    for (const [at, { key, value: data }] of page.entries.entries()) {
      span.end = textOf(key);
      const keyEnd = span.end.slice(dataPrefix.length);
      const cursor = byId + Buffer.from(keyEnd).toString("base64url");
      const left = page.count - at - 1;
      yield { id: source.idOfData(keyEnd), cursor, bytes: data.length, data, left };
    }
    more = page.more;
  }
}

function keyEndOf(cursor: string): string {
  const keyEnd = Buffer.from(cursor.slice(byId.length), "base64url").toString();
  if (cursor.startsWith(byId) && keyEnd !== "") return keyEnd;
  const message = "search: after must be the next of an earlier search with the same state";
  throw new EngineError("INVALID_REQUEST", message);
}

async function* inState<State extends InspectedState>(
  source: JobSource<State>,
  state: State,
  after: string | undefined,
): AsyncIterable<Candidate> {
  for (let [cursor, left] = [after, 1]; left > 0;) {
    const { entries, count } = await source.page(state, cursor, pageJobs);
    left = count;
    for (const rest = [...entries]; rest.length > 0;) {
      const part = rest.splice(0, countWithin(rest, PAGE_BYTES_MAX));
      const values = await source.data(part.map(({ id }) => id));
      for (const [at, entry] of part.entries()) yield { ...entry, data: values[at], left: --left };
    }
    cursor = entries.at(-1)?.cursor;
  }
}
