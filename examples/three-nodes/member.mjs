/**
 * One of three members: your application with the engine embedded. It can read and write no matter
 * which node is the leader.
 *
 *     node examples/three-nodes/member.mjs NODE-ID DIRECTORY 1=HOST:PORT,2=HOST:PORT,3=HOST:PORT
 */
import { EmbeddedEngine } from "d-engine";

const [nodeId, dataDir, initialCluster] = process.argv.slice(2);
if (dataDir === undefined) throw new Error("usage: member.mjs NODE-ID DIRECTORY INITIAL-CLUSTER");

// Listens on this node's address in `initialCluster`. Ready once two of three are up.
const engine = await EmbeddedEngine.start({ dataDir, nodeId: Number(nodeId), initialCluster });
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => engine.close());

await engine.waitReady({ timeoutMs: 30_000 });
const client = engine.client();
await client.put(`members/${nodeId}`, `process ${process.pid}`);
console.log(`member ${nodeId} is in, and sees who leads: node ${engine.leaderInfo?.leaderId}`);

for await (const leader of engine.leaderChangeNotifier()) {
  if (leader?.leaderId === engine.identity.nodeId) console.log(`member ${nodeId} leads`);
}
