/** The name and URLs that a member publishes if it was configured with etcd's flags. */
export interface MemberProfile {
  readonly name: string;
  readonly peerURLs: string[];
  readonly clientURLs: string[];
}

/** Encodes a profile as the text that members exchange and record. */
export function encodeProfile({ name, peerURLs, clientURLs }: MemberProfile): string {
  return JSON.stringify([name, peerURLs, clientURLs]);
}

/** Returns `undefined` for an empty or malformed text. Later versions may append items. */
export function decodeProfile(text: string): MemberProfile | undefined {
  let items: unknown;
  try {
    items = text === "" ? undefined : JSON.parse(text);
  } catch {
    return undefined;
  }
  const [name, peerURLs, clientURLs]: readonly unknown[] = Array.isArray(items) ? items : [];
  const isValid = typeof name === "string" && areTexts(peerURLs) && areTexts(clientURLs);
  return isValid ? { name, peerURLs, clientURLs } : undefined;
}

function areTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}
