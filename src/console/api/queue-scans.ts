import type { Fields } from "../http/read-json.ts";
import type { FailuresAnswer, SearchAnswer } from "../queue-types.ts";
import { inspectorOf } from "../queues/queue-catalog.ts";
import { StoreClient } from "../store/store-client.ts";
import type { StoreContext } from "./call.ts";
import { flagOf, optionalTextOf, textOf } from "./fields.ts";
import { queueOf } from "./queue-fields.ts";
import { cut, listedRow } from "./queue-pages.ts";

/** How many failed jobs are grouped, and how many that back off. */
const groupedMax = { usual: 1_000, deep: 20_000 };
const exampleChars = 300;
const pageMatches = 25;

export async function readFailureGroups(
  fields: Fields,
  { store }: StoreContext,
): Promise<FailuresAnswer> {
  const limit = flagOf(fields, "deep") ? groupedMax.deep : groupedMax.usual;
  await using client = new StoreClient(store);
  const report = await inspectorOf(client, queueOf(fields)).failures({ limit });
  const groups = report.groups.map((group) => ({
    ...group,
    example: cut(group.example.error.message, exampleChars),
  }));
  return { ...report, groups };
}

export async function searchJobs(fields: Fields, { store }: StoreContext): Promise<SearchAnswer> {
  const [text, after] = [textOf(fields, "text"), optionalTextOf(fields, "after")];
  await using client = new StoreClient(store);
  const page = await inspectorOf(client, queueOf(fields)).search(text, {
    limit: pageMatches,
    ...(after && { after }),
  });
  return { ...page, jobs: page.jobs.map(listedRow) };
}
