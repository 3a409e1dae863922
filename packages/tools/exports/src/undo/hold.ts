// Holds back the calls of some classes while an undo replaces their instances, so that no write is acknowledged and then overwritten. The
// hold is a lease, and ends by itself if the command is killed.
import { CliError, classPath, type Retries } from '@halley/cli-kit'

const LEASE_MS = 60_000
const RENEW_MS = 15_000

/** Runs `work` during the hold. It may call `renew`, as it must for a class that it has just created. @throws CliError */
export async function holding<T>(
  names: readonly string[],
  retries: Retries,
  work: (renew: () => Promise<void>) => Promise<T>
): Promise<T> {
  const hold = async (leaseMs: number): Promise<void> => {
    const ask = (name: string) =>
      retries.ask({ method: 'POST', path: classPath(name, 'hold'), body: { leaseMs } })
    await Promise.all(names.map(ask))
  }
  // A renewal that fails is repeated in time, and a release that fails leaves the lease to run out.
  const attempt = (leaseMs: number) =>
    hold(leaseMs).catch((error: unknown) => {
      if (!(error instanceof CliError)) throw error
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
    await attempt(0)
  }
}
