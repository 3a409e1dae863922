// Finds the credentials in the URL and the headers of a destination, so that masking.ts can hide
// them. Whatever else is there, such as a media type, the version of an API or the id of an
// account, has to reach the handler unchanged.
//
// The name of a header, parameter or cookie decides, if it is a known one. Otherwise a value is a
// credential if it looks random.
import { unescape as percentDecoded } from 'node:querystring'

export interface Header {
  readonly name: string
  readonly value: string
  /** The value comes from an environment variable or a file, which suggests a secret. */
  readonly isHidden: boolean
}

/** SECRET_NAME and PUBLIC_NAME match a name in lower case, with hyphens between its words. */
const SECRET_NAME =
  /(authorization|authentication|key|token|secret|password|passwd|passphrase|signature|credentials?|cookie|sess(ion)?(-?id)?)$|(^|-)(auth|pass|pwd|pw|sig|code|sid|jwt|hmac|appid)$/
const PUBLIC_NAME =
  /^(accept|content|cache)\b|(version|account|tenant|organi[sz]ation|project|region|user-agent|origin|referer|prefer|-id)$/

/** In a path, the segment after one of these words is an id, not a credential. */
const COLLECTION =
  /^(account|app|customer|merchant|org|organi[sz]ation|project|shop|site|store|subscription|team|tenant|user|workspace)s$/i

/** The texts in a destination's URL and headers that have to be masked. */
export function credentialsIn(url: URL, headers: readonly Header[]): string[] {
  const segments = url.pathname.split('/')
  const found = [
    ...segments.filter(
      (segment, at) => !COLLECTION.test(segments[at - 1] ?? '') && looksSecret(segment)
    ),
    ...inPairs(url.search.slice(1).split('&')),
    ...headers.flatMap(inHeader)
  ]
  // Parts of a credential count too: both sides of `id:key`, and the signature of a JWT. A JWT's
  // other parts also occur in other tokens.
  const parts = found.flatMap((one) =>
    [...one.split(':'), one.split('.').at(-1) ?? ''].filter(looksSecret)
  )
  return [...new Set([...found, ...parts])]
}

/**
 * A value may begin with a scheme, as in `Bearer TOKEN`, and may consist of pairs, as in
 * `sid=TOKEN; theme=dark`.
 */
function inHeader({ name, value, isHidden }: Header): string[] {
  // Undefined if neither the name nor the origin of the value tells.
  const isSecret = isSecretName(name) ?? (isHidden || undefined)
  if (isSecret === false) return []
  const [, scheme = '', rest = value] = /^([a-z][\w-]*) +(.+)$/i.exec(value) ?? []
  if (/^basic$/i.test(scheme)) return [rest, ...inBasic(Buffer.from(rest, 'base64').toString())]
  const pairs = rest.split(/\s*[;,]\s*/)
  // Undefined unless the value consists of pairs. The `=` at the end of base64 makes no pair.
  const inner = pairs.every((pair) => /^[\w.-]+=[^=]/.test(pair)) ? inPairs(pairs) : undefined
  if (inner?.length) return inner
  // No pair stands out, so every value of a secret header counts.
  if (isSecret) return inner ? pairs.map((pair) => split(pair).value) : [rest]
  return /^bearer$/i.test(scheme) ? [rest] : rest.split(/[\s;,]+/).filter(looksSecret)
}

/**
 * The credentials in the `user:password` of Basic authentication. Some services take their key as
 * the user, with an empty password or a dummy.
 */
function inBasic(pair: string): string[] {
  const [, user = '', password = ''] = /^([^:]*):?(.*)$/s.exec(pair) ?? []
  return password.length < 2 ? [user] : [pair, password, ...[user].filter(looksSecret)]
}

function inPairs(pairs: readonly string[]): string[] {
  return pairs
    .map(split)
    .flatMap(({ name, value }) => ((isSecretName(name) ?? looksSecret(value)) ? value : []))
}

function split(pair: string): { name: string; value: string } {
  const [, name = '', value = ''] = /^(?:([^=]*)=)?"?(.*?)"?$/s.exec(pair) ?? []
  return { name, value }
}

/** Undefined if the name does not tell. */
function isSecretName(name: string): boolean | undefined {
  const words = name.replace(/(?<=[a-z])(?=[A-Z])|[_.]/g, '-').toLowerCase()
  return SECRET_NAME.test(words) || (PUBLIC_NAME.test(words) ? false : undefined)
}

/**
 * Whether the text is long, and much of it is neither a word nor a date. A number alone is an id.
 */
function looksSecret(encoded: string): boolean {
  const text = percentDecoded(encoded)
  if (text.length < 12 || !/[a-z]/i.test(text)) return false
  // Without its dates and versions such as `v2`, the text is split into runs of digits and of
  // letters, also at each capital that begins a word. `noise` is the runs that are no words.
  const runs = text
    .replace(/20\d\d-?[01]\d-?[0-3]\d|\bv\d+\b/g, ' ')
    .match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g)
  const noise = (runs ?? []).filter((run) => !isWord(run)).join('')
  return noise.length >= 7 || /secret|password/i.test(text)
}

/**
 * Whether letters could be a word: they have enough vowels, no six consonants in a row, and a `q`
 * only before `u` or `l`.
 */
function isWord(run: string): boolean {
  const vowels = run.match(/[aeiouy]/gi)?.length ?? 0
  const isPronounceable =
    vowels >= run.length / (run.length < 14 ? 7 : 4) && !/[^aeiouy]{6}|q[^ul]/i.test(run)
  return run.length >= 3 && run.length <= 20 && isPronounceable
}
