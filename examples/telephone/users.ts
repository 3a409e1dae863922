// Stores SIP users in a Halley network, with their passwords and registered phones, and authenticates their requests.
import { createHash, createHmac, randomBytes } from 'node:crypto'
import type { HalleyError, HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { Access, type Right } from '../access.ts'
import { retried, update } from '../front-end.ts'
import type { Change, User } from './location.aso.ts'
import { type Message, unquoted } from './message.ts'

/** Part of each stored password, so it never changes. */
const REALM = 'halley'
/** How long a challenge stays valid. */
const CHALLENGE_MS = 300_000

/** Names and numbers of users. */
export const NAME = /^[-\p{L}\p{N}_.+*#!'()~]{1,64}$/u

const code = await readObject(new URL('./location.aso.ts', import.meta.url))

export class Users {
  readonly #node: Pick<HalleyNode, 'get' | 'put'>
  readonly #access: Access
  readonly #secret = randomBytes(16)
  /** The nonce count of each challenge, which detects replayed requests. */
  readonly #uses = new Map<string, number>()

  constructor(node: Pick<HalleyNode, 'get' | 'put'>, access = new Access()) {
    this.#access = access
    this.#node = node
  }

  async read(name: string): Promise<User | undefined> {
    if (!NAME.test(name)) return undefined
    const { value, siblings } = await retried(() => this.#node.get<User>(keyOf(name)))
    const users = siblings?.map((sibling) => sibling.value) ?? []
    // After a split of the network the sides are merged at the next write.
    const contacts = Object.assign({}, ...users.map((user) => user.contacts), value?.contacts)
    return value && { ...value, contacts }
  }

  /** The user, with the password that it takes to register (`write`) or to call (`read`) under the name. The operator's list comes first. */
  async readFor(right: Right, name: string): Promise<User | undefined> {
    const listed = this.#access.passwordOf(name)
    // Nobody can answer the challenge, and nobody learns which names exist.
    if (!this.#access.allows(name, right, name)) return { digest: this.#sign(`locked ${name}`), contacts: {} }
    const user = await this.read(name)
    return listed === undefined ? user : { digest: digestOf(name, listed), contacts: user?.contacts ?? {} }
  }

  mayChoosePassword(name: string): boolean {
    return this.#access.passwordOf(name) === undefined && this.#access.allows(undefined, 'write', name)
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

  /** The value of `WWW-Authenticate` or `Proxy-Authenticate`. */
  challenge(): string {
    const time = `${Date.now()}`
    return `Digest realm="${REALM}", nonce="${time}.${this.#sign(time)}", qop="auth", algorithm=MD5`
  }

  /** Whether the request proves the password of the user. @param header `Authorization` or `Proxy-Authorization` */
  isProven(request: Message, header: string, name: string, { digest }: User): boolean {
    for (const value of request.all(header)) {
      const fields = Object.fromEntries(
        Array.from(value.matchAll(/([a-z]+)\s*=\s*("(?:[^"\\]|\\.)*"|[^\s,]+)/gi), ([, field, text]) => [
          field!.toLowerCase(),
          unquoted(text!)
        ])
      )
      const { username = '', nonce = '', uri, qop, nc = '', cnonce, response } = fields
      const [time = '', signature] = nonce.split('.')
      if (fields.realm !== REALM || username.split('@')[0] !== name || signature !== this.#sign(time))
        continue
      const count = Number.parseInt(nc, 16)
      const isFresh = Date.now() - Number(time) < CHALLENGE_MS && count > (this.#uses.get(nonce) ?? 0)
      const what = md5(`${request.method}:${uri}`)
      if (!isFresh || response !== md5([digest, nonce, nc, cnonce, qop, what].join(':'))) continue
      this.#uses.set(nonce, count)
      setTimeout(() => this.#uses.delete(nonce), CHALLENGE_MS).unref()
      return true
    }
    return false
  }

  #sign(text: string): string {
    return createHmac('sha256', this.#secret).update(text).digest('hex').slice(0, 32)
  }
}

export function digestOf(name: string, password: string): string {
  return md5(`${name}:${REALM}:${password}`)
}

function md5(text: string): string {
  return createHash('md5').update(text).digest('hex')
}

function keyOf(name: string): string {
  return `telephone/${name}`
}
