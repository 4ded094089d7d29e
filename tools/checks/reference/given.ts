/**
 * The names that an example in a doc comment may use without declaring them: what the reader holds
 * at that point, and stand-ins for the reader's own code. None may be `any`, which would hide errors.
 */
export const GIVEN = `
type Mail = { to: string };
type Fenced = { signal: AbortSignal; fencingToken?: number };
type Account = { logins: number };

const engine: import("d-engine").EmbeddedEngine;
const client: import("d-engine").EngineClient;
const admin: import("d-engine").ClusterAdmin;
const session: import("d-engine").ClientSession;
const logger: import("d-engine").Logger;
const lock: import("d-engine/coordination").Lock;
const users: import("d-engine/coordination").Records<Account, Account>;
const archive: typeof users;
const uploads: import("d-engine/coordination").Records<{ state: string }, { state: string }>;
const mails: import("d-engine/jobs").Queue<Mail, unknown>;
const images: import("d-engine/jobs").Queue<{ path: string }, string>;
const videos: typeof images;
const job: import("d-engine/jobs").Job<{ card: string; path: string }>;
const Counter: new () => import("d-engine").StateMachine<number> & { total: number };

const z: typeof import("zod").z;
const expect: typeof import("vitest").expect;
const app: import("express").Express;
const fastify: import("fastify").FastifyInstance;

const id: string;
const password: string;
const secret: string;
const cursor: string | undefined;
const paths: string[];
const signal: AbortSignal;
const response: Response;

function send(mail: Mail, options?: { idempotencyKey: string; signal: AbortSignal }): Promise<void>;
function sendAll(mails: Mail[]): Promise<({ ok: true; id: string } | { ok: false; reason: string })[]>;
function charge(card: string): Promise<{ id: string }>;
function render(options: Fenced): Promise<string>;
function upload(file: string, options: { fencingToken: number }): Promise<void>;
function migrate(options: Fenced): Promise<void>;
function writeReports(options: Fenced): Promise<void>;
function writeNextReport(options: Fenced): Promise<void>;
function importNext(options: Fenced): Promise<void>;
function transfer(options: Fenced): Promise<void>;
function deleteOldFiles(options?: Fenced): Promise<void>;
function sendReport(): Promise<void>;
function readBeforeRetry(): Promise<void>;
function stopWorking(): void;
function connectTo(address: string): void;
function requireLogin(request: unknown, response: unknown, next: () => void): void;
`;

/** Only examples/nestjs installs NestJS, and it compiles the adapter against the real types. */
export const NESTJS = `
declare module "@nestjs/common" {
  export function Module(metadata: { imports: object[] }): (target: unknown, context: unknown) => void;
}
`;
