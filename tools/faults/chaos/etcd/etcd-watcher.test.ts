import { expect, it } from "vitest";
import { EtcdWatcher } from "./etcd-watcher.ts";
import type { MemberCalls } from "./member-calls.ts";

it("resumes at the same revision if a stream ends before it has replayed anything", async () => {
  const watcher = new EtcdWatcher("w", () => undefined);
  const starts: bigint[] = [];
  for (const revision of [10n, 20n, 30n]) {
    const follow = async (
      _: unknown,
      request: { requestUnion: { value: { startRevision: bigint } } },
      received: (answer: unknown) => void,
    ) => {
      starts.push(request.requestUnion.value.startRevision);
      received({ header: { revision }, created: true, events: [] });
    };
    await watcher.follow({ follow } as unknown as MemberCalls, new AbortController().signal);
  }
  expect(starts).toEqual([0n, 11n, 11n]);
});
