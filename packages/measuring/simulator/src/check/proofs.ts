// Checks the signatures (proofs) of simulated users: a signed request is accepted however it is
// routed between nodes, and a forged one is refused.
import { VERIFIER } from '../world/users.ts'
import type { Checker, Violation } from './story.ts'

export const proofs: Checker = ({ only, byCall }) =>
  only('asked').flatMap((event): Violation[] => {
    if (event.proof === undefined) return []
    const [answer] = byCall.get(event.call)?.answers ?? []
    if (answer === undefined) return []
    const [header, claims, signature = ''] = event.proof.split('.')
    const isGenuine = VERIFIER.isSigned(event.client, `${header}.${claims}`, signature)
    const isRefused = !answer.response.ok && answer.response.failure.code === 'PROOF_INVALID'
    if (isGenuine !== isRefused) return []
    const message = `the ${isGenuine ? 'genuine' : 'forged'} proof of call ${event.call} was ${isRefused ? 'refused' : 'accepted'}`
    return [{ check: 'proofs', message, at: answer.at }]
  })
