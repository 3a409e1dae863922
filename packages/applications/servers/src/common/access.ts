// Decides who may use an application of `halley serve`. The operator lists that in the file of
// `--users`, with lines like those below. Without the file, everybody may do everything.
//
//   write ann:PASSWORD          `write` includes `read`
//   write:bob/ bob:PASSWORD     only the names that begin with this: repositories, topics and so on
//   read *                      everybody, also without a password
//   push *                      only to publish to the topics of UnifiedPush, which `write`
//                               includes too
//   first ann:PASSWORD          her password has changed. What she owns stays tied to this one,
//                               with which nobody logs in any more
import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { HttpError, loginOf } from './http.ts'

export type Right = 'read' | 'write' | 'push'

interface Grant {
  readonly right: Right
  readonly prefix: string
}

interface User {
  readonly password: string
  readonly grants: Grant[]
}

const LINE = /^(read|write|push|first)(?::(\S+))?\s+(?:\*|([^:\s]+):(.+))$/i

export class Access {
  #users = new Map<string, User>()
  #everybody: readonly Grant[] = [{ right: 'write', prefix: '' }]
  #firstPasswords = new Map<string, string>()
  /** The checks of `abortUnless`, which run again when the list changes. */
  readonly #reviews = new Set<() => void>()

  /** Replaces the list. @throws Error that names the wrong line, without quoting it */
  load(bytes: Uint8Array): void {
    const [users, everybody, first] = [
      new Map<string, User>(),
      [] as Grant[],
      new Map<string, string>()
    ]
    const lines = textOf(bytes).split(/\r\n?|\n/)
    for (const [at, line] of lines.entries()) {
      if (/^\s*(#|$)/.test(line)) continue
      const [, right, prefix = '', name, password = ''] = LINE.exec(line.trim()) ?? []
      if (right === undefined)
        throw new Error(`line ${at + 1} is not like "write NAME:PASSWORD" or "read *"`)
      if (right.toLowerCase() === 'first') {
        if (name === undefined || prefix !== '' || first.has(name))
          throw new Error(`line ${at + 1} is not like "first NAME:PASSWORD", once for a user`)
        first.set(name, password)
        continue
      }
      const user =
        name === undefined
          ? { password, grants: everybody }
          : (users.get(name) ?? { password, grants: [] })
      if (user.password !== password)
        throw new Error(`line ${at + 1} gives ${name} a second password`)
      user.grants.push({ right: right.toLowerCase() as Right, prefix })
      if (name !== undefined) users.set(name, user)
    }
    this.#users = users
    this.#everybody = everybody
    this.#firstPasswords = first
    for (const review of this.#reviews) review()
  }

  /**
   * Aborts something that outlasts its request, such as a stream, as soon as the list no longer
   * allows it.
   * @param check throws if it is not allowed
   */
  abortUnless(check: () => void, lasting: AbortController): void {
    if (lasting.signal.aborted) return
    const review = () => {
      try {
        check()
      } catch (refusal) {
        lasting.abort(refusal)
      }
    }
    this.#reviews.add(review)
    lasting.signal.addEventListener('abort', () => this.#reviews.delete(review))
    review()
  }

  /** Undefined if the user is not listed. */
  passwordOf(user: string): string | undefined {
    return this.#users.get(user)?.password
  }

  /** @param user a user whose password was checked, or undefined for an anonymous client */
  allows(user: string | undefined, right: Right, name: string): boolean {
    return [...this.#everybody, ...(this.#users.get(user ?? '')?.grants ?? [])].some(
      (grant) => (grant.right === 'write' || grant.right === right) && name.startsWith(grant.prefix)
    )
  }

  /** Checks the user of HTTP's basic authentication. @throws HttpError 401, 403 */
  check({ authorization }: IncomingMessage['headers'], right: Right, name: string): void {
    if (this.allows(undefined, right, name)) return
    const [user, password] = loginOf(authorization)
    if (!isSame(password, this.passwordOf(user)))
      throw new HttpError(401, 'this needs the name and the password of a user')
    if (!this.allows(user, right, name)) throw new HttpError(403, `${user} may not ${right} here`)
  }

  /**
   * The Authorization header from which the key to a client's repositories and names is derived.
   * That is the client's own header, unless its user has a `first` line. Then it is the header with
   * that first password.
   * @throws HttpError 401 for a password that was replaced, even where everybody may write
   */
  ownerOf({ authorization }: IncomingMessage['headers']): string | undefined {
    const [user, password] = loginOf(authorization)
    if (isSame(password, this.passwordOf(user))) {
      const first = this.#firstPasswords.get(user)
      return first === undefined
        ? authorization
        : `Basic ${Buffer.from(`${user}:${first}`).toString('base64')}`
    }
    if (this.#firstPasswords.values().some((first) => isSame(password, first)))
      throw new HttpError(401, 'this password was replaced')
    return authorization
  }
}

function textOf(bytes: Uint8Array): string {
  // UTF-16 without a byte order mark is valid UTF-8 full of NULs.
  if (!isUtf8(bytes) || bytes.includes(0)) throw new Error('it is not UTF-8; save it as UTF-8')
  return new TextDecoder().decode(bytes)
}

/**
 * Compares passwords by their hashes, so that the time of the comparison reveals nothing about
 * them.
 */
function isSame(given: string, listed: string | undefined): boolean {
  return listed !== undefined && hash('sha256', given) === hash('sha256', listed)
}
