/**
 * Copies the unfinished jobs of BullMQ queues from Redis to d-engine. It changes no job in Redis.
 * Stop all producers and workers first. It needs the packages bullmq (version 6) and ioredis.
 *
 *     node main.mjs REDIS_URL DATA_DIRECTORY QUEUE...
 *
 * If your queues have a prefix other than "bull", write PREFIX:QUEUE.
 */
import { Job, Queue } from "bullmq";
import { SharedEngine } from "d-engine";
import { bullmqBackend } from "d-engine/adapters/bullmq";
import { Redis } from "ioredis";

const [url, directory, ...names] = process.argv.slice(2);
if (url === undefined || directory === undefined || names.length === 0) {
  fail("usage: node main.mjs REDIS_URL DATA_DIRECTORY QUEUE...");
}

const redis = new Redis(url, { lazyConnect: true, retryStrategy: () => null });
redis.on("error", (error) => fail(`cannot read from Redis: ${error.message}`));
await redis.connect();

// Read everything before anything is written, so that a refusal leaves no queue half copied.
const queues = [];
/** @type {string[]} */
const inFlows = [];
for (const name of names) queues.push(await readQueue(name));
await redis.quit();
if (inFlows.length > 0) {
  fail(
    `nothing was copied, because each of these jobs is part of a flow:\n${inFlows.join("\n")}\n` +
      "Let the flows finish in Redis. If a child has failed, retry it or remove its parent.",
  );
}

const engine = await SharedEngine.start(directory);
for (const queue of queues) await writeQueue(queue);
await engine.close();

/** @param {string} fullName */
async function readQueue(fullName) {
  const colon = fullName.lastIndexOf(":");
  const [prefix, name] = [colon < 0 ? "bull" : fullName.slice(0, colon), fullName.slice(colon + 1)];
  const key = (/** @type {string} */ part) => `${prefix}:${name}:${part}`;
  if (!(await redis.exists(key("meta"), key("id")))) fail(`Redis has no queue ${prefix}:${name}`);

  // BullMQ 5 keeps the jobs of a paused queue in a list that BullMQ 6 does not read.
  const ids = [];
  for (const list of ["active", "wait", "paused"]) {
    ids.push((await redis.lrange(key(list), 0, -1)).reverse());
  }
  for (const set of ["prioritized", "delayed", "waiting-children"]) {
    ids.push(await redis.zrange(key(set), "0", "-1"));
  }

  const from = new Queue(name, { connection: redis, prefix, skipMetasUpdate: true });
  const jobs = [];
  for (const id of ids.flat().filter((id) => !id.startsWith("0:"))) {
    const job = (await Job.fromId(from, id)) ?? fail(`${key(id)} is gone; stop all workers first`);
    if (job.parentKey || (await redis.exists(key(`${id}:dependencies`), key(`${id}:processed`)))) {
      inFlows.push(key(id));
    }
    // The score of a delayed job is its due time, multiplied by 4,096, plus a counter.
    const score = await redis.zscore(key("delayed"), id);
    const dueAt = Math.floor(Number(score ?? 0) / 4_096);
    // The new scheduler adds its next run again, but not a run that is already due.
    const isNextRun = job.repeatJobKey && dueAt > Date.now() && job.attemptsStarted === 0;
    if (!isNextRun) jobs.push({ id, job, dueAt });
  }
  const [isPaused, failed] = [await from.isPaused(), await from.getFailedCount()];
  const schedulers = await redis.zcard(key("repeat"));
  await from.close();
  return { prefix, name, jobs, isPaused, failed, schedulers };
}

/** @param {Awaited<ReturnType<typeof readQueue>>} queue */
async function writeQueue({ prefix, name, jobs, isPaused, failed, schedulers }) {
  const to = new Queue(name, { connection: {}, prefix }, bullmqBackend(engine.client()));
  if (isPaused) await to.pause();
  for (const { id, job, dueAt } of jobs) {
    // These options have had their effect. A second time, they could drop or reorder the job.
    const used = ["deduplication", "lifo", "repeat", "repeatJobKey", "prevMillis"];
    const options = Object.entries(job.opts).filter(([option]) => !used.includes(option));
    await to.add(job.name, job.data, {
      ...Object.fromEntries(options),
      // BullMQ refuses a custom id that is a number or has a colon.
      jobId: /^\d+$|:/.test(id) ? `redis-${encodeURIComponent(id)}` : id,
      priority: job.priority,
      delay: Math.max(0, dueAt - Date.now()),
    });
  }
  await to.close();
  console.log(`${name}: copied ${jobs.length} jobs${isPaused ? ", and paused the queue" : ""}`);
  console.log(`${name}: left ${failed} failed jobs and ${schedulers} job schedulers in Redis`);
}

/** @param {string} message @returns {never} */
function fail(message) {
  console.error(message);
  process.exit(1);
}
