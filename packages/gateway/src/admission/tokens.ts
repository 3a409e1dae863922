// Tokens and their rights. The operator keeps them in a file, where each line has a right and a token:
//
//   monitor  fcde2b2edba56bf408601fb7      # Prometheus
//   read     2c26b46b68ffc68ff99b453c
//   write    486ea46224d1bb4fb680f34f      # the shop
//   operate  9f86d081884c7d659a2feaa0
//
// Each right includes those above it. A client sends its token as `Authorization: Bearer TOKEN`. Error messages do not quote the file.
import { createHmac, randomBytes } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { GatewayError } from '../errors/errors.ts'

/** From weakest to strongest. Each route states which one it needs. */
export const RIGHTS = ['monitor', 'read', 'write', 'operate'] as const
export type Right = (typeof RIGHTS)[number]

/** Looks up the right that a token grants. Undefined if the token is unknown. */
export type Tokens = (token: string) => Right | undefined

/**
 * @param mayBeEmpty accept a text without tokens, which locks everybody out
 * @throws Error if the text has no tokens, or has a malformed line
 */
export function parseTokens(text: string, mayBeEmpty = false): Tokens {
  // Tokens are looked up by their HMAC under a random secret, which prevents timing attacks.
  const secret = randomBytes(32)
  const hashOf = (token: string) => createHmac('sha256', secret).update(token).digest('base64')
  const rights = new Map<string, Right>()
  for (const [at, line] of text.split(/\r\n?|\n/).entries()) {
    const entry = line.replace(/(?:^|\s)#.*$/, '').trim()
    if (entry === '') continue
    const [, name = '', typed = ''] = /^(\w+)[:=]?\s+(\S+)$/.exec(entry) ?? []
    const right = RIGHTS.find((one) => one === name.toLowerCase())
    const token = typed.replace(/^["']|["']$/g, '')
    if (right === undefined || !/^[!-~]+$/.test(token))
      throw new Error(`line ${at + 1} is not a right (${RIGHTS.join(', ')}) and a token behind it`)
    const hash = hashOf(token)
    if (rights.has(hash)) throw new Error(`line ${at + 1} repeats a token`)
    rights.set(hash, right)
  }
  if (rights.size === 0 && !mayBeEmpty) throw new Error('it has no tokens')
  return (token) => rights.get(hashOf(token))
}

/** The token that a client presented, if any. Its right is cached until the tokens are reloaded, because each lookup computes an HMAC. */
export class Credential {
  readonly token: string | undefined
  #tokens: Tokens | undefined
  #right: Right | undefined

  constructor(token: string | undefined) {
    this.token = token
  }

  static from({ authorization = '' }: IncomingHttpHeaders): Credential {
    return new Credential(/^Bearer +(\S+)\s*$/i.exec(authorization)?.[1])
  }

  /** Undefined if the token is missing or unknown. */
  right(tokens: Tokens): Right | undefined {
    if (tokens !== this.#tokens) {
      this.#tokens = tokens
      this.#right = this.token === undefined ? undefined : tokens(this.token)
    }
    return this.#right
  }

  /** TOKEN_INVALID or RIGHT_MISSING, or undefined if the token grants the right. */
  refusal(needed: Right | 'none', tokens: Tokens): GatewayError | undefined {
    if (needed === 'none') return undefined
    const right = this.right(tokens)
    if (right === undefined) return this.invalid()
    if (RIGHTS.indexOf(right) >= RIGHTS.indexOf(needed)) return undefined
    const message = `the token gives the right "${right}", but this request needs "${needed}"`
    return new GatewayError('RIGHT_MISSING', message, { right, needed })
  }

  invalid(): GatewayError {
    const message =
      this.token === undefined ? 'this request needs a token' : 'this node does not know the token'
    return new GatewayError('TOKEN_INVALID', message)
  }
}
