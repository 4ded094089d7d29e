/**
 * Copies the unfinished jobs and the limits of BullMQ queues from Redis to d-engine, and prints what
 * it leaves behind. It changes no job in Redis.
 * Stop all producers and workers first. It needs the packages bullmq (version 6) and ioredis.
 *
 *     node main.mjs REDIS_URL DATA_DIRECTORY QUEUE...
 *
 * If your queues have a prefix other than "bull", write PREFIX:QUEUE.
 */
import { isDeepStrictEqual } from "node:util";
import { Job, Queue } from "bullmq";
import { SharedEngine } from "d-engine";
import { bullmqBackend } from "d-engine/adapters/bullmq";
import { Redis } from "ioredis";

const [url, directory, ...names] = process.argv.slice(2);
if (url === undefined || directory === undefined || names.length === 0) {
  fail("usage: node main.mjs REDIS_URL DATA_DIRECTORY QUEUE...");
}

/** These options have had their effect. A second time, they could drop, refuse or reorder a job. */
const usedOptions = ["deduplication", "lifo", "repeat", "repeatJobKey", "prevMillis", "sizeLimit"];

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

  const [heldBack] = await keysUnder(key("dn:"));
  if (heldBack !== undefined) {
    fail(
      `nothing was copied, because keepLastIfActive holds a job back in ${heldBack}; ` +
        "let the active job with this deduplication id finish in Redis",
    );
  }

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
    const children = ["dependencies", "processed", "failed", "unsuccessful"];
    if (job.parentKey || (await redis.exists(children.map((part) => key(`${id}:${part}`))))) {
      inFlows.push(key(id));
    }
    // The score of a delayed job is its due time, multiplied by 4,096, plus a counter.
    const score = await redis.zscore(key("delayed"), id);
    const dueAt = Math.floor(Number(score ?? 0) / 4_096);
    // The new scheduler adds its next run again, but not a run that is already due.
    const isNextRun = job.repeatJobKey && dueAt > Date.now() && job.attemptsStarted === 0;
    if (isNextRun) continue;
    const logs = await redis.lrange(key(`${id}:logs`), 0, -1);
    const held = await readExpiring(key(`de:${job.deduplicationId}`));
    jobs.push({ id, job, dueAt, logs, deduplicatesUntil: held.value === id ? held.endsAt : 0 });
  }
  const [isPaused, failed] = [await from.isPaused(), await from.getFailedCount()];
  const schedulers = await redis.zcard(key("repeat"));
  const meta = await redis.hgetall(key("meta"));
  // This key counts the jobs of the rate limit's period. `queue.rateLimit` sets it to the maximum.
  const period = await readExpiring(key("limiter"));
  const isLimited = Number(period.value) >= Number(meta.max ?? Number.MAX_SAFE_INTEGER);
  const deduplicating = jobs.filter(({ deduplicatesUntil }) => deduplicatesUntil > 0).length;
  const lost = {
    "completed jobs": await from.getCompletedCount(),
    "used attempts and their errors": jobs.reduce((sum, { job }) => sum + job.attemptsMade, 0),
    "deduplication ids of finished jobs": (await keysUnder(key("de:"))).size - deduplicating,
    "job starts that count against the rate limit": isLimited ? 0 : Number(period.value),
    "series of metrics": await redis.exists(key("metrics:completed"), key("metrics:failed")),
  };
  await from.close();
  const limitedUntil = isLimited ? period.endsAt : 0;
  return { prefix, name, jobs, isPaused, meta, limitedUntil, failed, schedulers, lost };
}

/** @param {string} key */
async function readExpiring(key) {
  const [value, leftMs] = await Promise.all([redis.get(key), redis.pttl(key)]);
  return { value, endsAt: leftMs === -1 ? Infinity : Date.now() + leftMs };
}

/** @param {string} prefix */
async function keysUnder(prefix) {
  const match = `${prefix.replace(/[\\*?[\]]/g, "\\$&")}*`;
  return new Set((await redis.scanStream({ match, count: 10_000 }).toArray()).flat());
}

/** @typedef {Awaited<ReturnType<typeof readQueue>>} ReadQueue */

/** @param {ReadQueue} queue */
async function writeQueue(queue) {
  const { prefix, name, jobs, isPaused, meta, limitedUntil, failed, schedulers, lost } = queue;
  const say = (/** @type {string} */ line) => console.log(`${name}: ${line}`);
  const streams = { events: { maxLen: Number(meta["opts.maxLenEvents"] ?? 10_000) } };
  const to = new Queue(name, { connection: {}, prefix, streams }, bullmqBackend(engine.client()));
  if (isPaused) await to.pause();
  if (meta.concurrency !== undefined) {
    await to.setGlobalConcurrency(Number(meta.concurrency));
    say(`set the global concurrency to ${meta.concurrency}`);
  }
  if (meta.max !== undefined) {
    await to.setGlobalRateLimit(Number(meta.max), Number(meta.duration));
    say(`set the global rate limit to ${meta.max} jobs per ${meta.duration} ms`);
  }
  const limitedMs = limitedUntil - Date.now();
  if (limitedMs > 0) {
    await to.rateLimit(limitedMs);
    say(`stays rate-limited for ${limitedMs} ms`);
  }
  for (const job of jobs) await writeJob(to, job);
  await to.close();
  say(`copied ${jobs.length} jobs${isPaused ? ", and paused the queue" : ""}`);
  say(`left ${failed} failed jobs and ${schedulers} job schedulers in Redis`);
  for (const [what, count] of Object.entries(lost)) {
    if (count > 0) say(`did not copy ${count} ${what}`);
  }
}

/** @param {Pick<Queue, "name" | "add" | "getJob" | "getJobLogs">} to @param {ReadQueue["jobs"][number]} read */
async function writeJob(to, { id, job, dueAt, logs, deduplicatesUntil }) {
  const options = Object.entries(job.opts).filter(([option]) => !usedOptions.includes(option));
  // BullMQ refuses a custom id that is a number or has a colon.
  const jobId = /^\d+$|:/.test(id) ? `redis-${encodeURIComponent(id)}` : id;
  const now = Date.now();
  // BullMQ counts the delay from the timestamp.
  const timestamp = Math.min(job.timestamp, now);
  const ttl = deduplicatesUntil - now;
  const added = await to.add(job.name, job.data, {
    ...Object.fromEntries(options),
    jobId,
    priority: job.priority,
    timestamp,
    delay: dueAt > now ? dueAt - timestamp : 0,
    ...(ttl > 0 && {
      deduplication: { id: `${job.deduplicationId}`, ...(ttl < Infinity && { ttl }) },
    }),
  });
  // `add` does nothing if either id is taken, whether by an earlier run or by another job.
  const copy = await to.getJob(jobId);
  if (copy?.name !== job.name || !isDeepStrictEqual(copy.data, job.data)) {
    fail(
      `${to.name}: cannot copy job ${id}, because job ${added.id} in d-engine has its id or ` +
        "deduplication id; remove one of the two jobs, and run the script again",
    );
  }
  if (!isDeepStrictEqual(copy.progress, job.progress)) await copy.updateProgress(job.progress);
  const written = logs.length === 0 ? 0 : (await to.getJobLogs(jobId, 0, 0)).count;
  for (const line of logs.slice(written)) await copy.log(line);
}

/** @param {string} message @returns {never} */
function fail(message) {
  console.error(message);
  process.exit(1);
}
