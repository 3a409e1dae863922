// A login: a user who has signed in with the JWT of an identity provider, or whom an operator acts
// as. The node that received the request (its origin) checks that, and vouches for the user to
// other nodes.
//
// The coordinator, which runs the handlers, trusts the origin. In a private cluster that gives a
// node no new power, because any of them can replace every object. On an open network the origin
// may be a stranger's, so logins are refused. The JWT itself stays at the origin, so other nodes
// cannot use it elsewhere.
import { ModelError } from '../errors.ts'
import { CLAIMS_BYTES, USER_BYTES } from '../settings/limits.ts'
import { type EncodedValue, encodeValue, isPlainObject } from '../values/value.ts'
import { bytes, type Codec, checked, flagged, optional, utf8 } from '../wire/codecs.ts'
import type { Failure } from './failure.ts'

export interface Login {
  readonly user: string
  readonly claims?: EncodedValue
}

export const UNTRUSTED_LOGIN: Failure = {
  code: 'SIGN_IN_UNSUPPORTED',
  message:
    'an open network takes no JWT, "actAs" or --user, because any node could claim any user. Sign the request with a key pair (the option "user"), or give the nodes a secret'
}

/**
 * Whether a login may have this name. It must not look like a public key, because only a signature
 * proves a user with a key pair.
 */
export function isLoginName(user: string): boolean {
  return (
    user !== '' &&
    user.isWellFormed() &&
    Buffer.byteLength(user) <= USER_BYTES &&
    !/^[\w-]{43}$/.test(user)
  )
}

/** @throws ModelError REQUEST_INVALID, VALUE_INVALID, VALUE_TOO_LARGE */
export function loginOf(user: unknown, claims: unknown): Login {
  if (typeof user !== 'string' || !isLoginName(user)) {
    const message = `the name of a user has 1 to ${USER_BYTES} bytes, and must not look like a public key, for which only its owner can sign`
    throw new ModelError('REQUEST_INVALID', message)
  }
  if (claims === undefined) return { user }
  if (!isPlainObject(claims))
    throw new ModelError('REQUEST_INVALID', 'claims are an object, such as {"role": "admin"}')
  return { user, claims: encodeValue(claims, 'the set of claims', CLAIMS_BYTES) }
}

export const LOGIN = flagged({
  user: checked(
    utf8(USER_BYTES),
    isLoginName,
    'the name of the user is empty, or looks like a public key'
  ),
  claims: optional(bytes(CLAIMS_BYTES))
}) as Codec<Login>
