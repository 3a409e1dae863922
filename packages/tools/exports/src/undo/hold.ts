// Holds back the calls of some classes while an undo replaces their instances, so that no write is acknowledged and then overwritten. The
// hold is a lease, and ends by itself if the command is killed.
import { CliError, classPath, type Retries } from '@halley/cli-kit'
import { steadyMs } from '@halley/clock'

const LEASE_MS = 60_000
const RENEW_MS = 15_000

/**
 * Runs `work` during the hold. It may call `renew`, as it must for a class that it has just created.
 * @param warn is told if the hold has lapsed meanwhile, or could not be ended
 * @throws CliError
 */
export async function holding<T>(
  names: readonly string[],
  retries: Retries,
  warn: (warning: string) => void,
  work: (renew: () => Promise<void>) => Promise<T>
): Promise<T> {
  let heldUntil = Number.POSITIVE_INFINITY
  let hasLapsed = false
  const hold = async (leaseMs: number): Promise<void> => {
    const askedAt = steadyMs()
    const ask = (name: string) =>
      retries.ask({ method: 'POST', path: classPath(name, 'hold'), body: { leaseMs } })
    await Promise.all(names.map(ask))
    hasLapsed ||= steadyMs() > heldUntil
    heldUntil = askedAt + leaseMs
  }
  const attempt = (leaseMs: number) =>
    hold(leaseMs).catch((error: unknown) => {
      if (!(error instanceof CliError)) throw error
      if (leaseMs === 0) warn(`calls may be refused for another minute: ${error.message}`)
    })
  let renewal = Promise.resolve()
  const timer = setInterval(() => {
    renewal = renewal.then(() => attempt(LEASE_MS))
  }, RENEW_MS).unref()
  try {
    await hold(LEASE_MS)
    return await work(() => hold(LEASE_MS))
  } finally {
    clearInterval(timer)
    await renewal
    if (names.length > 0 && (hasLapsed || steadyMs() > heldUntil))
      warn('calls were not held all the time, so writes that were acknowledged meanwhile may be lost')
    await attempt(0)
  }
}
