// The gateway's access tokens and their rights. The operator keeps them in a file, where each line
// has a right and a token:
//
//   monitor  fcde2b2edba56bf408601fb7      # Prometheus
//   read     2c26b46b68ffc68ff99b453c
//   write    486ea46224d1bb4fb680f34f      # the shop
//   operate  9f86d081884c7d659a2feaa0
//   call:seats,chat  b5bb9d8014a0f9b1d61e21e7      # a web page
//   owned    7d865e959b2466918c9863af      # another one
//
// A right is what the manual calls a scope. Each of the first four includes those above it. `call`
// is separate: it only allows calling and watching the methods of the named classes. `owned` is
// separate too, and allows nothing but owned keys, which their signatures protect. The holders of
// these two are called visitors.
//
// A client sends its token as `Authorization: Bearer TOKEN`. Error messages do not quote the file.
import { createHmac, randomBytes } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { isClassName } from '@halley/model'
import { GatewayError } from '../errors/errors.ts'

/** From weakest to strongest. Each route states which one it needs. */
export const RIGHTS = ['monitor', 'read', 'write', 'operate'] as const
export type Right = (typeof RIGHTS)[number]

type Grant =
  | { readonly right: Right | 'owned' }
  | { readonly right: 'call'; readonly classes: readonly string[] }

/** Looks up what a token grants. Undefined if the token is unknown. */
export type Tokens = (token: string) => Grant | undefined

/** Returns the tokens as of their last reload. Undefined if clients need none. */
export type CurrentTokens = (() => Tokens) | undefined

/** What a request requires of its client's token. */
export interface Need {
  /** The right that the client's token must grant. */
  readonly right: Right | 'none'
  /** The right `call` is enough, too. */
  readonly isForVisitors?: true
  /** The right `owned` is enough, too. */
  readonly isForOwnedKeys?: true
  /**
   * The class that a token with the right `call` must name. Absent if the request concerns no
   * class.
   */
  readonly className?: string | undefined
}

/**
 * @param mayBeEmpty accept a text without tokens, which locks everybody out
 * @throws Error if the text has no tokens, or has a malformed line
 */
export function parseTokens(text: string, mayBeEmpty = false): Tokens {
  // Tokens are looked up by their HMAC under a random secret, which prevents timing attacks.
  const secret = randomBytes(32)
  const hashOf = (token: string) => createHmac('sha256', secret).update(token).digest('base64')
  const rights = new Map<string, Grant>()
  for (const [at, line] of text.split(/\r\n?|\n/).entries()) {
    const entry = line.replace(/(?:^|\s)#.*$/, '').trim()
    if (entry === '') continue
    // The right may be followed by `:` or `=`, and the token may be in quotes.
    const [, name = '', typed = ''] = /^(.*?[\w-])[:=]?\s+(\S+)$/.exec(entry) ?? []
    const grant = parseGrant(name)
    const token = typed.replace(/^["']|["']$/g, '')
    if (grant === undefined || !/^[!-~]+$/.test(token))
      throw new Error(
        `line ${at + 1} is not a right (${RIGHTS.join(', ')}, owned, call:CLASS,CLASS) and a token behind it`
      )
    const hash = hashOf(token)
    if (rights.has(hash)) throw new Error(`line ${at + 1} repeats a token`)
    rights.set(hash, grant)
  }
  if (rights.size === 0 && !mayBeEmpty) throw new Error('it has no tokens')
  return (token) => rights.get(hashOf(token))
}

function parseGrant(text: string): Grant | undefined {
  const classes = /^call\s*:(.*)$/i
    .exec(text)?.[1]
    ?.split(',')
    .map((name) => name.trim())
  if (classes !== undefined)
    return classes.every(isClassName) ? { right: 'call', classes } : undefined
  const right = ([...RIGHTS, 'owned'] as const).find((one) => one === text.toLowerCase())
  return right && { right }
}

/**
 * The token that a client presented, if any. Its right is cached until the tokens are reloaded,
 * because each lookup computes an HMAC.
 */
export class Credential {
  readonly token: string | undefined
  readonly #currentTokens: CurrentTokens
  #tokens: Tokens | undefined
  #grant: Grant | undefined

  constructor(token: string | undefined, tokens: CurrentTokens) {
    this.token = token
    this.#currentTokens = tokens
  }

  static from({ authorization = '' }: IncomingHttpHeaders, tokens: CurrentTokens): Credential {
    return new Credential(/^Bearer +(\S+)\s*$/i.exec(authorization)?.[1], tokens)
  }

  /** What the token grants now. Undefined if it is missing or unknown, or if clients need none. */
  get grant(): Grant | undefined {
    const tokens = this.#currentTokens?.()
    if (tokens !== this.#tokens) {
      this.#tokens = tokens
      this.#grant = this.token === undefined ? undefined : tokens?.(this.token)
    }
    return this.#grant
  }

  /**
   * Whether the token has only the right `call` or `owned`. Where tokens are required, a missing or
   * unknown one, such as one that was just removed, counts as a visitor's too.
   */
  readonly isVisitor = (): boolean =>
    this.#currentTokens !== undefined && /^(?:call|owned)$/.test(this.grant?.right ?? 'call')

  /** TOKEN_INVALID or RIGHT_MISSING, or undefined if the token grants what is needed. */
  refusal({
    right: needed,
    isForVisitors,
    isForOwnedKeys,
    className
  }: Need): GatewayError | undefined {
    if (needed === 'none' || this.#currentTokens === undefined) return undefined
    const { grant } = this
    if (grant === undefined) return this.invalid()
    const { right } = grant
    if (right === 'call' && isForVisitors) {
      if (className === undefined || grant.classes.includes(className)) return undefined
      const message = `the token may call ${grant.classes.join(', ')}, but not the class ${JSON.stringify(className.slice(0, 64))}`
      return new GatewayError('RIGHT_MISSING', message, { right, needed })
    }
    if (right === 'owned' && isForOwnedKeys) return undefined
    if (right !== 'call' && right !== 'owned' && RIGHTS.indexOf(right) >= RIGHTS.indexOf(needed))
      return undefined
    const message = `the token gives the right "${right}", but this request needs "${needed}"`
    return new GatewayError('RIGHT_MISSING', message, { right, needed })
  }

  /** @throws GatewayError TOKEN_INVALID, RIGHT_MISSING */
  readonly requireRight = (right: Right): void => {
    const refusal = this.refusal({ right })
    if (refusal !== undefined) throw refusal
  }

  invalid(): GatewayError {
    const message =
      this.token === undefined ? 'this request needs a token' : 'this node does not know the token'
    return new GatewayError('TOKEN_INVALID', message)
  }
}
