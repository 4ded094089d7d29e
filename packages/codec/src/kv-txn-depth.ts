/** Maximum nesting depth of transactions and their results, which bounds recursion. */
export const txnDepthMax = 8;
