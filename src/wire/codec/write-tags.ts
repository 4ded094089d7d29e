/** Field tags of `d_engine.client.WriteCommand`, shared by its encoders and decoders. */

export const insertTag = 0x0a;
export const deleteTag = 0x12;
export const compareAndSwapTag = 0x1a;

/** Tags of our extension fields 100 to 103. Each takes two bytes as a varint. */
export const stampTag = 801;
export const kvCommandTag = 810;
export const sessionTag = 818;
export const identityTag = 826;
