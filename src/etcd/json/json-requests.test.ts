import { expect, it } from "vitest";
import { runToCompletion } from "../../store/kv/parts.ts";
import {
  CompareSchema,
  MemberRemoveRequestSchema,
  PutRequestSchema,
  TxnRequestSchema,
  toJson,
  WatchCreateRequestSchema,
} from "../../wire/proto/etcd.ts";
import { type DescMessage, fromBinary } from "../../wire/proto/index.ts";
import { readJsonRequest } from "./json-requests.ts";

function read(schema: DescMessage, json: string): unknown {
  const bytes = runToCompletion(readJsonRequest(schema, Buffer.from(json, "latin1")));
  return toJson(schema, fromBinary(schema, bytes));
}

const put = PutRequestSchema;
const long = "AAAA".repeat(6_000);

it.each<[DescMessage, string, unknown]>([
  [put, " \n", {}],
  [put, '{"lease":7587822556486125057}', { lease: "7587822556486125057" }],
  [put, '{"lease":"-9223372036854775808"}', { lease: "-9223372036854775808" }],
  [put, '{"lease":1.50e2}', { lease: "150" }],
  [put, '{"lease":"1200e-2"} ignored', { lease: "12" }],
  [put, '{"key":"-_8","value":"YmFy\\nYmFy\\n"}', { key: "+/8=", value: "YmFyYmFy" }],
  [put, '{"\\u006bey":"YQ==","prev_kv":true,"value":null}', { key: "YQ==", prevKv: true }],
  [put, '{"__proto__":{"key":1},"constructor":[1,{}],"constructor":2}', {}],
  [MemberRemoveRequestSchema, '{"ID":18446744073709551615}', { ID: "18446744073709551615" }],
  [CompareSchema, '{"result":3,"version":0,"value":null}', { result: "NOT_EQUAL", version: "0" }],
  [WatchCreateRequestSchema, '{"filters":["NOPUT",1]}', { filters: ["NOPUT", "NODELETE"] }],
  [
    TxnRequestSchema,
    `{"success":[{"request_put":{"value":"${long}"}},{}]}`,
    { success: [{ requestPut: { value: long } }, {}] },
  ],
])("converts valid JSON (%#)", (schema, json, expected) => {
  expect(read(schema, json)).toEqual(expected);
});

it.each<[DescMessage, string, string]>([
  [
    CompareSchema,
    '{"result":"NOTEQUAL"}',
    '"NOTEQUAL"; use one of EQUAL, GREATER, LESS, NOT_EQUAL',
  ],
  [CompareSchema, '{"result":"3"}', "invalid value for enum field result"],
  [CompareSchema, '{"version":1,"lease":1}', "oneof etcdserverpb.Compare.target_union is already"],
  [put, '{\n "value":"hello world"}', '(line 2:10): invalid value for bytes field value: "hello'],
  [put, '{"value":"smFsy"}', "bytes field value"],
  [put, '{"value":"YQ="}', "bytes field value"],
  [put, '{"value":"YQ==YQ=="}', "bytes field value"],
  [put, '{"value":"/a_b"}', "bytes field value"],
  [put, '{"value":1234}', "bytes field value"],
  [put, '{"lease":9223372036854775808}', "int64 field lease"],
  [put, '{"lease":1.5}', "int64 field lease"],
  [put, '{"lease":1e999999999}', "int64 field lease"],
  [put, '{"lease":"0x10"}', "int64 field lease"],
  [put, '{"lease":""}', "int64 field lease"],
  [MemberRemoveRequestSchema, '{"ID":-1}', "uint64 field ID"],
  [put, '{"prev_kv":"true"}', "bool field prevKv"],
  [put, '{"prev_kv":null,"prevKv":true}', 'duplicate field "prevKv"'],
  [TxnRequestSchema, '{"success":{}}', "expected an array"],
  [TxnRequestSchema, '{"success":[null]}', "unexpected token null"],
  [put, "[]", "expected an object"],
  [put, '{"key":"YQ==",}', "expected a name"],
  [put, '{"unknown":[01]}', "expected a value"],
  [put, '{"unknown":"\xff"}', "invalid UTF-8"],
  [put, '{"unknown":"\\ud800"}', "unpaired surrogate"],
  [put, '{"unknown":"\n"}', "control character"],
  [put, '{"key":"YQ=="', "unexpected EOF"],
])("rejects invalid JSON (%#)", (schema, json, message) => {
  expect(() => read(schema, json)).toThrow(message);
});
