// Makes the caller of a request from its options, for requests to objects (client.ts) and for query functions (queries/queries.ts).
import { type Caller, loginOf, type Mutable, PROOF_CHARACTERS } from '@halley/model'
import { checked, HalleyError } from './errors.ts'
import type { WatchOptions } from './options.ts'

/** The caller, without the user of a JWT, which is verified asynchronously. */
export function callerOf(id: string, { address, proof, jwt, actAs }: WatchOptions): Mutable<Caller> {
  if (Number(proof !== undefined) + Number(jwt !== undefined) + Number(actAs !== undefined) > 1)
    throw new HalleyError(
      'REQUEST_INVALID',
      'a request has one user: give a proof, a JWT, or a user to act as'
    )
  const caller: Mutable<Caller> = { id }
  if (address !== undefined) caller.address = address
  if (proof !== undefined) caller.proof = checkedProof(proof)
  if (actAs !== undefined) caller.login = checked(() => loginOf(actAs.user, actAs.claims))
  return caller
}

export const NO_PROVIDER = { verify: refuseJwt, follow: refuseJwt }

async function refuseJwt(): Promise<never> {
  const message = 'this node has no identity provider, so it cannot verify a JWT; start it with --jwt-keys'
  throw new HalleyError('SIGN_IN_UNSUPPORTED', message)
}

function checkedProof(proof: string): string {
  if (proof.length <= PROOF_CHARACTERS) return proof
  throw new HalleyError('PROOF_INVALID', `a proof has at most ${PROOF_CHARACTERS} characters`)
}
