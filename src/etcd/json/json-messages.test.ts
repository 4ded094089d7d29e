import { expect, it } from "vitest";
import { jsonMessages } from "./json-messages.ts";

const messages = ['{"a":"}\\"{\\\\"}', '{"b":[{}, []]}', "{}", '{"unfinished":'];
const body = Buffer.from(` ${messages[0]}${messages[1]}\r\n\n${messages[2]} ${messages[3]}`);

it.each([1, 2, 7, body.length])("splits a body that arrives %i bytes at a time", async (size) => {
  let [at, released] = [0, 0];
  const found: string[] = [];
  const input = {
    read: async () => {
      at += size;
      return at - size < body.length ? body.subarray(at - size, at) : undefined;
    },
    release: (bytes: number) => {
      released += bytes;
    },
  };
  for await (const message of jsonMessages(input)) found.push(`${Buffer.from(message)}`);
  expect(found).toEqual(messages);
  expect(released).toBe(body.length - messages[3]!.length);
});
