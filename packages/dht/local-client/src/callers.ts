// Builds the `Caller` of a request from its options: the node, address and user that handlers see.
// It serves requests to objects (client.ts) and query functions
// (packages/ordered/classes/src/queries).

import type { Mutable } from '@halley/basics'
import { type Caller, type Login, loginOf, PROOF_CHARACTERS } from '@halley/model'
import { checked, HalleyError, invalidRequest } from './errors.ts'
import type { WatchOptions } from './options.ts'
import { verifiedId } from './users.ts'

/**
 * The caller, without the user of a JWT, which is verified asynchronously. A request that leaves
 * this node also needs the proof of its `user`.
 */
export function callerOf(
  id: string,
  { address, user, proof, jwt, actAs }: WatchOptions
): Mutable<Caller> {
  // An untyped program may pass `user: false`, which means that there is no user.
  const signs = user !== undefined && (user as unknown) !== false
  const usersGiven =
    Number(signs) +
    Number(proof !== undefined) +
    Number(jwt !== undefined) +
    Number(actAs !== undefined)
  if (usersGiven > 1)
    throw invalidRequest(
      'a request has one user: give a user who signs, a proof, a JWT, or a user to act as'
    )
  if (address !== undefined && typeof address !== 'string')
    throw invalidRequest('the option "address" takes a string; leave it out if there is none')
  // Built from `{}` for speed: V8 gives an empty literal room for four properties.
  const caller = {} as Mutable<Caller>
  caller.id = id
  if (address !== undefined) caller.address = address
  if (signs) caller.user = verifiedId(user)
  if (proof !== undefined) caller.proof = checkedProof(proof)
  if (actAs !== undefined) caller.login = checkedLogin(actAs)
  return caller
}

/** Stands in for the identity provider at a node that has none. It refuses every JWT. */
export const NO_PROVIDER = { verify: refuseJwt, follow: refuseJwt }

async function refuseJwt(): Promise<never> {
  const message =
    'this node has no identity provider, so it cannot verify a JWT; start it with --jwt-keys'
  throw new HalleyError('SIGN_IN_UNSUPPORTED', message)
}

function checkedLogin({ user, claims }: NonNullable<WatchOptions['actAs']>): Login {
  return checked(() => loginOf(user, claims))
}

function checkedProof(proof: string): string {
  if (proof.length <= PROOF_CHARACTERS) return proof
  throw new HalleyError('PROOF_INVALID', `a proof has at most ${PROOF_CHARACTERS} characters`)
}
