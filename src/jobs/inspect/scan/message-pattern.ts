/* Removes from an error's message what differs from job to job. */

/** Bounds the work of the expressions below, and leaves out the end of a message that was cut. */
const charsMax = 400;

const statusNumber =
  /(?<![a-zA-Z\d.,/$€£#-])(?:40\d|41[0-8]|42[1-9]|431|451|50[0-8]|52\d|53[05]|55[0-4])(?![\w/-]|[.,]\d)/g;
const beforeStatus =
  /(?:^|[([]|(?:status|code|http(?:\/[\d.]+)?|error|failed|returned|respon(?:se|ded)|answered|replied|said|says|got|received|api|server|service|upstream|gateway)(?: with| of| an?| was)?["':=_ ]*|\/\S* (?:-> )?)$/i;
const afterStatus =
  /^:? \(?(?:Bad |Unauthorized|Payment Req|Forbidden|Not |Conflict|Gone|Unprocessable|Too Many|Internal |Service |Gateway |unauthorized|forbidden|too many|service unav|status|response|error)/;
/** A number after a colon is a status, unless the text before it suggests an id or an amount. */
const beforeValue =
  /(?:id|no\.?|number|order|user|customer|account|invoice|job|item|row|line|amount|total|price|balance|funds|size|count|limit|found|(?:such|unknown|invalid|missing) \w+)"?: $/i;
const afterAmount = /^ ?(?:ms|bytes|cents|items|rows|of|USD|EUR|GBP)\b/;

const variableParts = [
  // URLs, email addresses, paths and host names.
  /\b[a-z][a-z\d+]*:\/\/[^\s"'<>)]*[^\s"'<>).,:;]/gi,
  /(?<![^\s"<(,:=])[^\s"<(,:=@]+@[\p{L}\d.-]*[\p{L}\d]'?/gu,
  /(?<![^\s"'(=])(?:\.{0,2}\/|[A-Z]:\\)[^\s"'),:]+/g,
  /(?<![\w.-])(?:[\w-]+\.)+(?:com|org|net|io|dev|app|cloud|internal|local|example|test|co|uk|de|fr|eu|pdf|png|jpe?g|csv)\b(?!\.\w)/g,
  /(?<=\b(?:ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ETIMEDOUT) )\S+/g,
  // IPv6 addresses, UUIDs, hashes, and ids like `cus_NffrFeUf`, none of which need to have a digit.
  /(?<![\w:])\[?(?:[\da-f]{0,4}:){2,7}[\da-f]{1,4}\b\]?/gi,
  /(?<![a-z\d])[\da-f]{8,}(?:-[\da-f]{4,})*\b/gi,
  /\b[a-z]+_\w*[A-Z]\w*/g,
  // A quoted word is a value, except in JSON and in JavaScript's own errors.
  /(?<![^\s(=]|reading |setting |": )(["'`])[^\s"'`]+\1(?!:)/g,
  /\b(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b/g,
  /\p{Sc}|\b(?:USD|EUR|GBP|JPY|CHF|CAD|AUD|INR|CNY|BRL|SEK|NOK|DKK|PLN)\b/giu,
];

/** Replaces ids, numbers, addresses and quoted words with `*`. HTTP and SMTP statuses stay. */
export function messagePattern(message: string): string {
  const text = message.slice(0, charsMax).replaceAll(/\s+/g, " ").trim();
  let [pattern, from] = ["", 0];
  for (const { 0: status, index } of text.matchAll(statusNumber)) {
    if (!isStatus(text.slice(0, index), text.slice(index + status.length))) continue;
    pattern += masked(text.slice(from, index)) + status;
    from = index + status.length;
  }
  return pattern + masked(text.slice(from));
}

function isStatus(whole: string, after: string): boolean {
  const before = whole.slice(-100);
  if (afterAmount.test(after) || /\bexpected (?!20\d|2xx)\d/i.test(before)) return false;
  if (beforeStatus.test(before) || afterStatus.test(after)) return true;
  return before.endsWith(": ") && !beforeValue.test(before);
}

function masked(text: string): string {
  return variableParts
    .reduce((rest, part) => rest.replaceAll(part, "*"), text)
    .replaceAll(/[\w*+-]+/g, (word) => (isId(word) ? "*" : word))
    .replaceAll(/(["'`])\*\1/g, "*")
    .replaceAll(/\*(?:[ .,:/]*\*)+/g, "*");
}

/** A random id may lack digits, but it then has more capitals than a name in camel case. */
function isId(word: string): boolean {
  if (/[\d*]/.test(word)) return true;
  const capitals = word.length < 12 ? 0 : (word.match(/[A-Z]/g)?.length ?? 0);
  return capitals > 0.3 * word.length && /[a-z].*[A-Z].*[a-z].*[A-Z]/.test(word);
}
