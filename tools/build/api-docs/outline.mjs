/**
 * Says what each page of the API reference lists, in which order, and which members it leaves out.
 * Every function, class and constant must be named here. Types need not be: a type follows the
 * sections that mention it.
 */

/**
 * @typedef {object} Section
 * @property {string} title must differ from every export of the page, or it takes that anchor
 * @property {readonly string[]} names
 * @property {readonly string[]} [imports] the names of the section's own import line
 */

/**
 * @typedef {object} Page
 * @property {string} file
 * @property {string} title
 * @property {string} specifier the entry point, or the folder of several
 * @property {string} introduction
 * @property {readonly string[]} imports the names of the import line
 * @property {readonly Section[]} first what users hold, in the order of use
 * @property {readonly Section[]} last what few programs need
 */

/** @param {string} title @param {string} names separated by spaces @returns {Section} */
const section = (title, names) => ({ title, names: names.split(" ") });

/** An adapter has its own entry point. Its first name is the one to import. @type {typeof section} */
const adapter = (title, names) => ({ ...section(title, names), imports: names.split(" ", 1) });

/** @type {readonly Page[]} */
export const PAGES = [
  {
    file: "engines.md",
    title: "Engines",
    specifier: "d-engine",
    introduction: `An engine opens a data directory inside your process. Start a \`SharedEngine\` in every process of your
application, and pass \`engine.client()\` to [queues](jobs.md), [records and locks](coordination.md). The guide is
[Getting started](../getting-started.md).`,
    imports: ["SharedEngine"],
    first: [
      section("Start an engine", "SharedEngine Engine"),
      section("Other engines", "EmbeddedEngine ThreadedEngine StandaloneEngine"),
      section("Settings", "SharedConfig EngineConfig loadConfig"),
    ],
    last: [
      section("Export and import", "exportKeys importKeys"),
      section("Backup files", "verifyBackup inspectSnapshot restoreDirectory"),
      section(
        "All settings and error codes",
        "EngineSettings ENGINE_DEFAULTS ConfigError ENGINE_ERRORS",
      ),
      section(
        "Your own state machine or storage",
        "CustomEngine StateMachine StorageEngine nodeFileStorage openFileStorage FileStorage MemoryStorage",
      ),
    ],
  },
  {
    file: "client.md",
    title: "Client",
    specifier: "d-engine/client",
    introduction: `A client reads, writes and watches keys. \`engine.client()\` returns the client of an [engine](engines.md) in your
process, and \`connect\` returns a client for a server or a cluster. Both are an \`EngineClient\`, which the guide
[Keys](../keys.md) teaches.`,
    imports: ["type EngineClient", "connect", "isEngineError"],
    first: [
      section("Read and write keys", "EngineClient Watch Txn Lease asText"),
      section("Handle errors", "isEngineError EngineError"),
      section("Connect to a server", "connect connectLazily RemoteClient"),
    ],
    last: [
      section("Write exactly once", "ClientSession SESSION_DEFAULTS"),
      section("Administration", "ClusterAdmin connectAdmin AuthAdmin connectAuth"),
      section("Check connections", "probeEndpoints CONNECT_DEFAULTS"),
    ],
  },
  {
    file: "jobs.md",
    title: "Jobs",
    specifier: "d-engine/jobs",
    introduction: `A queue stores jobs until a worker has run them, even if your process is killed meanwhile. Get a queue with
\`queue\`, add jobs with \`add\`, and run them with \`work\`. The guides are [Jobs](../jobs.md) and [Steps](../steps.md).`,
    imports: ["queue"],
    first: [
      section("Add and run jobs", "queue Queue Job Worker"),
      section(
        "Failures",
        "PermanentFailure RetryLater JobFailedError StepFailedError JobCanceledError",
      ),
      section("Common options", "JobOptions WorkOptions QueueOptions QueueSettings"),
    ],
    last: [],
  },
  {
    file: "coordination.md",
    title: "Records, locks and schedules",
    specifier: "d-engine/coordination",
    introduction: `These functions let several processes share data and divide work. Each takes a [client](client.md#engineclient) as its
first argument, and works on one machine and in a cluster. The guides are [Records](../records.md),
[Schedules](../schedules.md) and [Locks and leaders](../locks-and-leaders.md).`,
    imports: ["records", "runAsLeader", "schedule", "transact", "withLock"],
    first: [
      section("Store data", "records Records transact Transaction TransactionRecords"),
      section("Run work on a schedule", "schedule Schedule ScheduledRun"),
      section("Locks", "withLock tryLock acquireLock Lock Held semaphore Semaphore"),
      section("Run work in one process", "runAsLeader Leadership once onlyOne"),
      section("Counters and live maps", "counter Counter map LiveMap"),
      section("Channels", "channel Channel"),
    ],
    last: [
      section("Inspect and repair", "listLocks breakLock listSchedules runScheduleNow"),
      section("Elections and service discovery", "elect observe register Registration discover"),
      section("Barriers", "barrier Barrier"),
      section("Defaults of maps", "jsonCodec MAP_DEFAULTS"),
    ],
  },
  {
    file: "console.md",
    title: "Console",
    specifier: "d-engine/console",
    introduction: `The console is a web page that shows your queues, schedules, locks and keys. \`consoleHandler\` serves the page from your
own web server, and \`checkHealth\` returns the problems that the page would show. The guide is [Console](../console.md).`,
    imports: ["checkHealth", "consoleHandler"],
    first: [
      section(
        "Serve the console and check health",
        "consoleHandler consoleFetchHandler checkHealth jobMetrics",
      ),
    ],
    last: [],
  },
  {
    file: "framework.md",
    title: "Frameworks",
    specifier: "d-engine/framework",
    introduction: `These functions run d-engine in a framework that owns the process, such as Next.js or SvelteKit. The guide is
[Frameworks](../frameworks.md).`,
    imports: ["runInBackground", "startEngine"],
    first: [section("Start the engine and your workers", "startEngine runInBackground")],
    last: [],
  },
  {
    file: "adapters.md",
    title: "Adapters",
    specifier: "d-engine/adapters",
    introduction: `An adapter lets a library that you already use keep its data in d-engine. Each adapter has its own entry point, and
you install the library yourself. The guides are [BullMQ](../bullmq.md) and [Adapters](../adapters.md).`,
    imports: [],
    first: [
      adapter("BullMQ", "bullmqBackend inspectQueue QueueInspector"),
      adapter("ioredis API", "redisClass"),
      adapter("NestJS", "EngineModule ENGINE ENGINE_CLIENT"),
      adapter("Fastify", "enginePlugin"),
      adapter("express-session", "sessionStore"),
      adapter("express-rate-limit", "rateLimitStore"),
      adapter("NestJS throttler", "throttlerStorage"),
      adapter("rate-limiter-flexible", "rateLimiter"),
      adapter("Socket.IO", "createAdapter"),
      adapter("Keyv", "keyvStore"),
      adapter("unstorage", "unstorageDriver"),
      adapter("node-cron", "runCoordinator"),
      adapter("Redlock API", "Redlock Lock ExecutionError ResourceLockedError"),
    ],
    last: [],
  },
  {
    file: "testing.md",
    title: "Testing",
    specifier: "d-engine/testing",
    introduction: `These functions run your code against a simulated cluster, in which you can crash nodes and cut the network. Most tests
need only [\`EmbeddedEngine.startInMemory\`](engines.md#embeddedenginestartinmemory). The guide is
[Testing your code](../testing-your-code.md).`,
    imports: ["simulate"],
    first: [
      section("Simulate a cluster", "simulate SimulatedCluster SimulatedClock SimulationError"),
      section("Try many seeds", "simulateSeeds forEachSeed"),
    ],
    last: [
      section("Test your own state machine", "simulateStateMachine"),
      section("Faults and defaults", "FAULT_CLASSES SIMULATION_DEFAULTS"),
    ],
  },
];

/**
 * @typedef {object} Layout
 * @property {string} [sharesWith] the export under which the members that both have are printed
 * @property {readonly string[]} [differs] shared members that behave differently, and so are printed
 * @property {boolean} [isWhole] prints inherited members too
 * @property {readonly string[]} [first] members that come before the others, in this order
 * @property {readonly string[] | "all"} [omit] members that only d-engine or another library uses
 */

const clientInternals = ["clockOf", "endLeasesWith", "query"];
/** @type {Layout} */
const client = { sharesWith: "EngineClient", omit: ["query"] };
/** @type {Layout} */
const madeByFunction = { omit: ["constructor"] };
/** @type {Layout} */
const summaryOnly = { omit: "all" };

/** How the members of an export are printed, by page and name. @type {Readonly<Record<string, Readonly<Record<string, Layout>>>>} */
export const LAYOUTS = {
  "engines.md": {
    SharedEngine: { sharesWith: "Engine", first: ["start"] },
    Engine: { first: ["client", "close", "closed", "state"] },
    EmbeddedEngine: { sharesWith: "Engine", differs: ["client"], omit: ["localNode"] },
    ThreadedEngine: { sharesWith: "Engine" },
    StandaloneEngine: { sharesWith: "Engine" },
    CustomEngine: { sharesWith: "Engine", differs: ["close"] },
    EngineConfig: { first: ["dataDir", "logger"] },
    EngineSettings: {
      first: ["backupTo", "restoreIfEmpty", "storeBytesMax", "cacheBytes", "closeTimeoutMs"],
    },
    FileStorageOptions: { sharesWith: "EngineSettings" },
    NodeFileStorageOptions: { sharesWith: "EngineSettings" },
    ForwardingClient: client,
    ThreadClient: client,
    // docs/errors.md has the table.
    ENGINE_ERRORS: summaryOnly,
  },
  "client.md": {
    EngineClient: {
      isWhole: true,
      first:
        "put get getString delete scanPrefix range pages watch getMulti deleteRange compareAndSwap txn grantLease close".split(
          " ",
        ),
    },
    KvOperations: { sharesWith: "EngineClient" },
    RemoteClient: { ...client, omit: [...clientInternals, "clusterView"] },
    ClientSession: { ...client, omit: clientInternals, differs: ["close"] },
    Lease: { omit: ["end"] },
    ClusterAdmin: { first: ["backUp", "space", "compact", "listKeys", "describeKey", "status"] },
  },
  "jobs.md": {
    Queue: { ...madeByFunction, first: ["add", "work", "result", "get", "addMany"] },
    Job: { isWhole: true, first: ["step", "sleep", "waitFor", "progress", "onComplete"] },
    BatchJob: { sharesWith: "Job" },
    JobAttempt: { sharesWith: "Job" },
    ChildQueue: summaryOnly,
  },
  "coordination.md": {
    Records: { first: ["put", "get", "update", "delete", "list"] },
    Barrier: madeByFunction,
    Counter: madeByFunction,
    LiveMap: madeByFunction,
    Registration: madeByFunction,
  },
  "adapters.md": {
    Lock: madeByFunction,
    EngineModuleDefinition: summaryOnly,
    FastifyApp: summaryOnly,
    KeyvStore: summaryOnly,
    RateLimitHits: summaryOnly,
    RateLimitStore: summaryOnly,
    RunCoordinator: summaryOnly,
    UnstorageDriver: summaryOnly,
  },
};
