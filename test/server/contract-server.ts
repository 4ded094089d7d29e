import type { LocalNode } from "../../src/member/node/kv-node/local-node.ts";
import { MemberServices } from "../../src/member/node/services/member-services.ts";
import type {
  BugListener,
  ServedService,
  ServeUnary,
} from "../../src/member/node/streams/served-call.ts";
import { GRPC_LIMITS } from "../../src/member/server/wire/limits.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import {
  client,
  cluster,
  create,
  type DescMessage,
  fromBinary,
  type MessageShape,
  toBinary,
} from "../../src/wire/proto/index.ts";
import { startLibraryServer } from "./library-server.ts";

/**
 * Our own protobuf fields start at this number. Lower numbers belong to the Rust d-engine's API.
 */
const ownFieldsFrom = 100;

/** A server that speaks only the Rust d-engine's API, as a third-party server would. */
export interface ContractServer extends AsyncDisposable {
  readonly address: string;
  /** The methods called, in the order of their responses. Streams are recorded when they start. */
  readonly calls: string[];
  /** Closes all connections immediately. */
  stop(): void;
}

/** Serves `node` without our own services, stripping our own fields from all messages. */
export async function startContractServer(
  node: LocalNode,
  listen?: string,
): Promise<ContractServer> {
  const bugs: unknown[] = [];
  const onBug: BugListener = (error) => void bugs.push(error);
  const calls: string[] = [];
  const { services } = new MemberServices({
    node,
    clock: nodeClock,
    limits: GRPC_LIMITS,
    ownAddress: (authority) => authority,
    onBug,
    watchMetrics: { watchesRefused: 0 },
  });
  const plain = services
    .filter(isOfContract)
    .map((service) => plainService(service, (method) => calls.push(method)));
  const { address, stop } = await startLibraryServer(plain, { onBug, listen });
  return {
    address,
    calls,
    stop,
    async [Symbol.asyncDispose]() {
      stop();
      if (bugs.length > 0) throw bugs[0];
    },
  };
}

function isOfContract({ service }: ServedService): boolean {
  return service === client.RaftClientService || service === cluster.ClusterManagementService;
}

function plainService(served: ServedService, onCall: (method: string) => void): ServedService {
  const unary = Object.entries(served.unary ?? {}).map(([name, answer]) => {
    const method = served.service.methods.find((one) => one.name === name);
    if (method === undefined) throw new Error(`no method ${name}`);
    const plain: ServeUnary = async (bytes, call) => {
      try {
        const { body, ...rest } = await answer(withoutOwnFields(method.input, bytes), call);
        return { ...rest, body: withoutOwnFields(method.output, body) };
      } finally {
        onCall(name);
      }
    };
    return [name, plain] as const;
  });
  const streams = Object.entries(served.streams ?? {}).map(([name, serve]) => {
    const plain: typeof serve = (call) => {
      onCall(name);
      return serve(call);
    };
    return [name, plain] as const;
  });
  const { service } = served;
  return { service, unary: Object.fromEntries(unary), streams: Object.fromEntries(streams) };
}

function withoutOwnFields(schema: DescMessage, bytes: Uint8Array): Uint8Array {
  return toBinary(schema, plainMessage(schema, fromBinary(schema, bytes)));
}

type Field = DescMessage["fields"][number];

function plainMessage<Desc extends DescMessage>(
  schema: Desc,
  message: MessageShape<Desc>,
): MessageShape<Desc> {
  const values = message as unknown as Record<string, unknown>;
  const kept: Record<string, unknown> = {};
  for (const member of schema.members) {
    const value = values[member.localName];
    if (member.kind === "oneof") {
      const chosen = value as { readonly case?: string; readonly value?: unknown };
      const field = member.fields.find(({ localName }) => localName === chosen.case);
      if (field === undefined || field.number >= ownFieldsFrom) continue;
      kept[member.localName] = { case: chosen.case, value: plainValue(field, chosen.value) };
    } else if (member.number < ownFieldsFrom && value !== undefined) {
      kept[member.localName] = plainValue(member, value);
    }
  }
  return create(schema, kept as Parameters<typeof create<Desc>>[1]);
}

function plainValue(field: Field, value: unknown): unknown {
  const schema = field.message;
  if (schema === undefined) return value;
  if (Array.isArray(value)) return value.map((one) => plainMessage(schema, one));
  return plainMessage(schema, value as MessageShape<DescMessage>);
}
