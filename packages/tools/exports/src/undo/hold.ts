// Holds back the calls of some classes while an undo replaces their instances, so that no write is
// acknowledged and then overwritten.
//
// The hold is a lease, and ends by itself if the command is killed or paused. The nodes fence off a
// command that has lost it: they refuse to renew a hold that has run out, and to replace an
// instance whose class is not held.
import { CliError, classPath, type Retries } from '@halley/cli-kit'

const LEASE_MS = 60_000
const RENEW_MS = 15_000

/**
 * Runs `work` during the hold. The hold is renewed at intervals. `work` gets `renew` to renew it at
 * once, and has to call that after it has created one of the classes.
 * @param warn is told if the hold could not be renewed or ended
 * @throws CliError
 */
export async function holding<T>(
  names: readonly string[],
  retries: Retries,
  warn: (warning: string) => void,
  work: (renew: () => Promise<unknown>) => Promise<T>
): Promise<T> {
  const hold = (body: object) =>
    Promise.all(
      names.map((name) => retries.ask({ method: 'POST', path: classPath(name, 'hold'), body }))
    )
  const renew = () => hold({ leaseMs: LEASE_MS, isRenewal: true })
  const warning = (text: string) => (error: unknown) => {
    if (!(error instanceof CliError)) throw error
    warn(`${text}: ${error.message}`)
  }
  let renewal: Promise<unknown> = Promise.resolve()
  const timer = setInterval(() => {
    renewal = renewal.then(renew).catch(warning('calls may no longer be held'))
  }, RENEW_MS).unref()
  try {
    await hold({ leaseMs: LEASE_MS })
    return await work(renew)
  } finally {
    clearInterval(timer)
    await renewal
    // A lease of 0 ends the hold. If that fails, the last lease runs out by itself.
    await hold({ leaseMs: 0 }).catch(warning('calls may be refused for another minute'))
  }
}
