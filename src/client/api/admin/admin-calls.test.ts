import { expect, it } from "vitest";
import { connectAdmin } from "../../remote/admin/remote-admin.ts";
import { connectAuth } from "../../remote/admin/remote-auth.ts";

const wrong = { signal: new AbortController() as unknown as AbortSignal };
const admin = connectAdmin(["127.0.0.1:1"]);
const auth = connectAuth(["127.0.0.1:1"]);

/** Every admin and auth method, called with invalid options. */
const calls: Readonly<Record<string, () => Promise<unknown>>> = {
  members: () => admin.members(wrong),
  status: () => admin.status(wrong),
  addMember: () => admin.addMember({ id: 4, address: "a:1" }, wrong),
  removeMember: () => admin.removeMember(4, wrong),
  replaceMember: () => admin.replaceMember(4, wrong),
  promoteMember: () => admin.promoteMember([4], wrong),
  transferLeadership: () => admin.transferLeadership(4, wrong),
  verify: () => admin.verify(wrong),
  backUp: () => admin.backUp(wrong),
  space: () => admin.space(wrong),
  compact: () => admin.compact(wrong),
  listKeys: () => admin.listKeys(wrong),
  describeKey: () => admin.describeKey("k", wrong),
  saveSnapshot: () => admin.saveSnapshot(wrong),
  downloadSnapshot: () => admin.downloadSnapshot(wrong)[Symbol.asyncIterator]().next(),
  describe: () => auth.describe(wrong),
  enable: () => auth.enable(wrong),
  disable: () => auth.disable(wrong),
  addUser: () => auth.addUser("u", wrong),
  deleteUser: () => auth.deleteUser("u", wrong),
  setPassword: () => auth.setPassword("u", "p", wrong),
  grantRole: () => auth.grantRole("u", "r", wrong),
  revokeRole: () => auth.revokeRole("u", "r", wrong),
  addRole: () => auth.addRole("r", wrong),
  deleteRole: () => auth.deleteRole("r", wrong),
  grantPermission: () => auth.grantPermission("r", "read", "k", wrong),
  revokePermission: () => auth.revokePermission("r", "k", wrong),
  createToken: () => auth.createToken("u", "t", wrong),
  deleteToken: () => auth.deleteToken("u", "t", wrong),
};

it("the table of calls under test covers every admin and auth method", () => {
  const methods = [admin, auth].flatMap((one) =>
    Object.getOwnPropertyNames(Object.getPrototypeOf(one)),
  );
  const others = ["constructor", "close"];
  expect(methods.filter((name) => !(name in calls || others.includes(name)))).toEqual([]);
});

it.each(Object.keys(calls))(
  "%s rejects an invalid option before contacting a node",
  async (name) => {
    await expect(calls[name]!()).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: `${name}: signal must be an AbortSignal, got an AbortController`,
    });
  },
);

it("grantPermission lists the valid access rights when its arguments are swapped", async () => {
  const grant = auth.grantPermission as unknown as (...given: unknown[]) => Promise<void>;
  await expect(grant.call(auth, "reader", { prefix: "a" }, "read")).rejects.toThrow(
    'right must be one of "read", "write", "readwrite", got an object',
  );
});
