// Stores SIP users in a Halley network, with their passwords and registered phones, and
// authenticates their requests.
import { createHmac, hash, randomBytes } from 'node:crypto'
import type { HalleyError, HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { Access, type Right } from '../common/access.ts'
import { retried, update } from '../common/front-end.ts'
import type { Change, User } from './location.aso.ts'
import { asUtf8, type Message, unquoted } from './message.ts'
import { SipError } from './transactions.ts'

/**
 * The realm of digest authentication. It is part of each stored password hash, so it must never
 * change.
 */
const REALM = 'halley'
/** How long a challenge stays valid. */
const CHALLENGE_MS = 300_000

/** Names and numbers of users. */
export const NAME = /^[-\p{L}\p{N}_.+*#!'()~]{1,64}$/u

const code = await readObject(new URL('./location.aso.ts', import.meta.url))

export class Users {
  readonly #node: Pick<HalleyNode, 'get' | 'put'>
  readonly #access: Access
  readonly #sign = signer()
  /** The nonce count of each challenge, which detects replayed requests. */
  readonly #uses = new Map<string, number>()

  constructor(node: Pick<HalleyNode, 'get' | 'put'>, access = new Access()) {
    this.#access = access
    this.#node = node
  }

  async read(name: string): Promise<User | undefined> {
    if (!NAME.test(name)) return undefined
    const result = await retried(() => this.#node.get<User>(keyOf(name)))
    // Siblings remain if releases with different code have created the user on both sides of a
    // partition.
    const users = (result.siblings ?? [result]).flatMap(({ value }) => value ?? [])
    if (users.length === 0) return undefined
    const digest = users.findLast((user) => user.digest !== '')?.digest ?? ''
    const contacts = Object.assign({}, ...users.map((user) => user.contacts))
    // A user who has lost the right to register may still have stored registrations, which are
    // ignored.
    return { digest, contacts: this.#access.allows(name, 'write', name) ? contacts : {} }
  }

  /**
   * The user, with the hash of the password that is needed to register (`write`) or to call
   * (`read`) under the name. A password in the operator's list takes precedence over a stored one.
   */
  async #readFor(right: Right, name: string): Promise<User | undefined> {
    const listed = this.#access.passwordOf(name)
    // A name without the right gets a password that nobody knows. So nobody can answer the
    // challenge, and nobody learns which names exist.
    if (!this.#access.allows(name, right, name))
      return { digest: this.#sign(`locked ${name}`), contacts: {} }
    const user = await this.read(name)
    return listed === undefined
      ? user
      : { digest: digestOf(name, listed), contacts: user?.contacts ?? {} }
  }

  mayChoosePassword(name: string): boolean {
    return (
      this.#access.passwordOf(name) === undefined && this.#access.allows(undefined, 'write', name)
    )
  }

  /** @returns the phones of the user, or undefined if the former password is wrong */
  async change(name: string, value: Change): Promise<User['contacts'] | undefined> {
    try {
      return (await update(this.#node, keyOf(name), code, value)) as User['contacts']
    } catch (error) {
      if ((error as HalleyError).code === 'REFUSED') return undefined
      throw error
    }
  }

  /**
   * Checks that a request may register, or else call, under a name (RFC 3261, section 22).
   * @throws SipError with a challenge
   */
  async authenticate(request: Message, name: string): Promise<User | undefined> {
    const isRegister = request.method === 'REGISTER'
    const user = await this.#readFor(isRegister ? 'write' : 'read', name)
    if (!user?.digest) return user
    const proofs = request.all(isRegister ? 'Authorization' : 'Proxy-Authorization').map(fieldsOf)
    // Digest authentication (RFC 2617): the phone has hashed its password's hash with our nonce and
    // the request. `nc` counts its uses of the nonce, and `cnonce` is a nonce of its own.
    const correct = proofs.filter(
      ({ realm, username = '', nonce, uri, qop, nc, cnonce, response = '' }) => {
        // Phones that follow RFC 2543 send no qop.
        const parts = [
          user.digest,
          nonce,
          ...(qop ? [nc, cnonce, qop] : []),
          md5(`${request.method}:${uri}`)
        ]
        return (
          realm === REALM &&
          username.split('@')[0] === name &&
          response.toLowerCase() === md5(parts.join(':'))
        )
      }
    )
    if (correct.some((proof) => this.#use(proof))) return user
    const nonce = `${Date.now()}-${randomBytes(8).toString('hex')}`
    // Without `stale`, a phone whose nonce is old or from another machine would take its password
    // for wrong, and give up.
    const stale = correct.length > 0 ? ', stale=true' : ''
    const challenge = `Digest realm="${REALM}", nonce="${nonce}.${this.#sign(nonce)}", qop="auth", algorithm=MD5${stale}`
    throw isRegister
      ? new SipError(401, 'Unauthorized', ['WWW-Authenticate', challenge])
      : new SipError(407, 'Proxy Authentication Required', ['Proxy-Authenticate', challenge])
  }

  /**
   * Removes the credentials for this proxy before a request is forwarded, since the password could
   * be guessed from them. Those for other proxies stay.
   */
  removeProofs(request: Message): void {
    for (const header of ['Authorization', 'Proxy-Authorization'])
      request.set(header, ...request.all(header).filter((value) => fieldsOf(value).realm !== REALM))
  }

  /** Whether the nonce is ours, recent, and has not been used with this count. */
  #use({ nonce = '', qop, nc = '' }: Fields): boolean {
    const [text = '', signature] = nonce.split('.')
    const count = qop ? Number.parseInt(nc, 16) : 1
    const isRecent =
      signature === this.#sign(text) && Date.now() - Number.parseInt(text, 10) < CHALLENGE_MS
    if (!isRecent || !(count > (this.#uses.get(nonce) ?? 0))) return false
    this.#uses.set(nonce, count)
    setTimeout(() => this.#uses.delete(nonce), CHALLENGE_MS).unref()
    return true
  }
}

type Fields = Partial<Record<string, string>>

function fieldsOf(credentials: string): Fields {
  const fields = asUtf8(credentials).matchAll(/\b([a-z]+)\s*=\s*("(?:[^"\\]|\\.)*"|[^\s,]+)/gi)
  return Object.fromEntries(
    Array.from(fields, ([, name, text]) => [name!.toLowerCase(), unquoted(text!)])
  )
}

/** Returns a function that signs texts with a new secret, which only this process has. */
export function signer(): (text: string) => string {
  const secret = randomBytes(16)
  return (text) => createHmac('sha256', secret).update(text).digest('hex').slice(0, 32)
}

export function digestOf(name: string, password: string): string {
  return md5(`${name}:${REALM}:${password}`)
}

function md5(text: string): string {
  return hash('md5', text)
}

function keyOf(name: string): string {
  return `telephone/${name}`
}
