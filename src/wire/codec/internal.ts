/** Internals for this repository's packages, tests and tools. Applications must not use them. */

export {
  CHANNEL_BATCH_MAX,
  CHANNEL_NAME_BYTES_MAX,
  CHANNEL_VALUE_BYTES_MAX,
  type ChannelMessage,
  type ChannelRequest,
  type ChannelResponse,
  type ChannelSubscription,
  decodeChannelRequest,
  decodeChannelResponse,
  encodeChannelRequest,
  encodeChannelResponse,
  encodeLinkEvent,
  type HubResponse,
  type LinkEvent,
} from "./channel.js";
export {
  asChannelPayload,
  asChannelResult,
  channelPayloadIn,
  channelPayloadSize,
  isChannelQuery,
} from "./channel-query.js";
export {
  asDetail,
  EXCHANGE_ENTRIES_MAX,
  type ExchangeChange,
  type ExchangeCommand,
  type ExchangeCondition,
  type ExchangeResult,
  type ExchangeStep,
  type ExchangeStop,
  type ExchangeTake,
  type ExchangeTrim,
  type ExchangeWrite,
  emptyExchange,
  exchangeResultIn,
  type TakenEntry,
} from "./exchange.js";
export { encodeExchangeWrite, isWaitingExchange } from "./exchange-encoder.js";
export { copyUnits } from "./key-string.js";
export type { AddCommand } from "./kv-command.js";
export { keepCommandResult } from "./kv-result-encoder.js";
export { type CommandLender, LENT_BYTES_MIN, lenderOf, newLentMemory } from "./lent-commands.js";
export {
  LOCAL_FLAG,
  LOCAL_FRAME,
  LOCAL_PREFACE,
  LocalFrameReader,
  LocalFrameWriter,
} from "./local-frames.js";
export { carriesTurnClaim, type TurnClaim, turnClaimOf, withTurnClaim } from "./turn-claim.js";
