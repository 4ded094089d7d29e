import { BoltReader, corrupt, type FileBytes } from "../bolt/bolt-reader.ts";

/**
 * Reads the peer URLs of each voting member from an etcd database file.
 *
 * @throws EngineError `DATA_CORRUPTION` if the file was not written by etcd
 */
export function readEtcdVoters(file: FileBytes): readonly (readonly string[])[] {
  return [...new BoltReader(file).entries("members")].flatMap(({ value }) => {
    try {
      const { peerURLs, isLearner } = JSON.parse(value.toString());
      return isLearner === true ? [] : [(peerURLs as unknown[]).map(String)];
    } catch {
      throw corrupt("has a member without peer URLs");
    }
  });
}
