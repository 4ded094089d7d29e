/**
 * The deepest nesting of transactions and their results that can be encoded, which bounds
 * recursion. It is what etcd's default of 128 operations allows.
 */
export const TXN_DEPTH_BOUND = 129;
