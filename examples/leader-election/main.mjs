/**
 * Leader election: one worker does the job while the others stand by. Here the workers are three
 * clients of one engine. In production, each would be a separate process using `connect`.
 *
 *     node examples/leader-election/main.mjs [DIRECTORY]
 */

import { EmbeddedEngine } from "d-engine";
import { observe, runAsLeader } from "d-engine/coordination";

const engine = await EmbeddedEngine.start(process.argv[2] ?? "./data/leader-election");
try {
  await engine.waitReady({ timeoutMs: 5_000 });
  const names = ["anna", "bert", "cleo"];
  const done = new AbortController();

  // Any client can observe the current leader and every change of leader.
  const watching = (async () => {
    const text = new TextDecoder();
    for await (const leader of observe(engine.client(), "reports", { signal: done.signal })) {
      console.log(leader === undefined ? "no leader" : `${text.decode(leader.value)} leads`);
    }
  })().catch((error) => {
    if (!done.signal.aborted) throw error;
  });

  let reports = 0;
  await Promise.all(
    names.map((name) =>
      runAsLeader(
        engine.client(),
        "reports",
        async ({ token }) => {
          reports += 1;
          console.log(`${name} writes report ${reports} with token ${token}`);
          // Returning resigns, and the next candidate in line becomes the leader.
        },
        { value: name },
      ),
    ),
  );
  done.abort();
  await watching;
  console.log(`${reports} reports, one at a time`);
} finally {
  await engine.close();
}
