/* Runs a drawn order as a handler. It is plain JavaScript, so that a handler file can import it too. */

/**
 * @param world has `log(entry)`, `count(key)`, `sleep(ms)`, `mayDie()`, `lock(name, work)` and `limit(work)`
 */
export async function runSaga(job, world) {
  const run = (node) => parts[node.kind](node, { job, world, run });
  for (const node of job.data.parts) await run(node);
  return "done";
}

function planned(name = "Declined") {
  return Object.assign(new Error("planned"), { name });
}

const parts = {
  /** A request to a service, which may be refused, or succeed although its response is lost. */
  effect({ name, ms, failures, isLost, attempts, undoFailures }, { job, world }) {
    const order = job.data.name;
    const request = async ({ idempotencyKey: key }) => {
      const fails = world.count(`${order} ${name}`) < failures;
      world.log({ order, kind: "start", name, key });
      await world.sleep(ms);
      if (!fails || isLost) world.log({ order, kind: "apply", name, key });
      await world.mayDie();
      if (fails) throw planned();
      return key;
    };
    const undo = async (result, { idempotencyKey: key, stepIdempotencyKey: of }) => {
      await world.sleep(ms / 4);
      if (world.count(`${order} undo ${name}`) < undoFailures) throw planned();
      world.log({ order, kind: "undo", name, key, of, result });
      await world.mayDie();
    };
    return job.step(name, request, { undo, ...(attempts && { attempts }) });
  },
  sleep: ({ name, ms }, { job }) => job.sleep(name, ms),
  work: ({ ms }, { world }) => world.sleep(ms),
  /** An error between two steps. */
  async throw({ name, times }, { job, world }) {
    if (world.count(`${job.data.name} ${name}`) < times) throw planned("Outage");
  },
  async sequence({ parts }, { run }) {
    for (const part of parts) await run(part);
  },
  all: ({ parts }, { run }) => Promise.all(parts.map(run)),
  async repeat({ body, times }, { run }) {
    for (let round = 0; round < times; round++) await run(body);
  },
  /** Catches nearly every error, as a careless program does. */
  async insist({ name, body }, { job, run }) {
    for (;;) {
      try {
        return await run(body);
      } catch (error) {
        // The next round would get a new key, and the service would repeat a request that a crash has cut off.
        if (error.name === "JobCanceledError") throw error;
        await job.sleep(name, 20);
      }
    }
  },
  /** Hides the caller from stack traces, as p-timeout and p-retry do. */
  wrap: ({ body }, { run }) =>
    new Promise((...ends) => queueMicrotask(() => run(body).then(...ends))),
  lock: ({ name, body }, { job, world, run }) =>
    world.lock(`${job.data.name} ${name}`, () => run(body)),
  limit: ({ body }, { world, run }) => world.limit(() => run(body)),
};

/** Like p-limit: a permit comes back only when the function settles. */
export function limiter(permits) {
  const waiting = [];
  return async (work) => {
    if (permits-- <= 0) await new Promise((resolve) => waiting.push(resolve));
    try {
      return await work();
    } finally {
      permits += 1;
      waiting.shift()?.();
    }
  };
}
