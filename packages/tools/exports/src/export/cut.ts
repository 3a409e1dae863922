// Holds a consistent snapshot for as long as a backup or an import takes, by renewing its lease.
// The API calls such a snapshot a cut (node/backups/src/snapshot.ts). For an import, a
// cut is only a pause of the groups' timers and deliveries.

import type { Retries } from '@halley/cli-kit'
import type { Cut } from 'halley'

/**
 * The length of the lease: a snapshot outlasts a killed command by this long. A backup's lease is
 * long, because its snapshot only takes disk space, and lets the backup be resumed. An import's
 * lease is short, because its pause stops timers.
 */
const LEASE_MS = { backup: 600_000, import: 60_000 }
const RENEW_MS = 15_000

export class HeldCut {
  readonly id: string
  readonly #renew: (leaseMs: number) => Promise<Cut>
  readonly #timer: NodeJS.Timeout
  #isIntact: boolean
  #renewal: Promise<void> = Promise.resolve()

  /**
   * Takes a snapshot, or continues one, and renews its lease until `end` or `leave`.
   * @param id the snapshot to continue. Default: a new one, whose id the node chooses
   * @param isNew `id` is one that an import has chosen itself, and its pause begins only now. The
   *   groups do not know that id yet, and may report it as lost, so their answer is ignored
   */
  static async take(
    retries: Pick<Retries, 'ask'>,
    purpose: keyof typeof LEASE_MS,
    id?: string,
    isNew = false
  ): Promise<HeldCut> {
    const request = async (options: { id?: string | undefined; leaseMs: number }): Promise<Cut> => {
      const body = { ...options, isImport: purpose === 'import' }
      return (await retries.ask<Cut>({ method: 'POST', path: '/v1/cuts', body })).body
    }
    // The cluster may have no Raft groups yet, and only a request without an id creates them.
    if (isNew) await request({ leaseMs: 0 })
    const cut = await request({ id, leaseMs: LEASE_MS[purpose] })
    return new HeldCut(isNew ? { ...cut, isIntact: true } : cut, LEASE_MS[purpose], (leaseMs) =>
      request({ id: cut.id, leaseMs })
    )
  }

  private constructor(
    { id, isIntact }: Cut,
    leaseMs: number,
    renew: (leaseMs: number) => Promise<Cut>
  ) {
    this.id = id
    this.#isIntact = isIntact
    this.#renew = renew
    this.#timer = setInterval(() => {
      this.#renewal = this.#renewal.then(() => this.#lease(leaseMs, true))
    }, RENEW_MS).unref()
  }

  /**
   * Whether the snapshot is known to have lasted so far. False for a continued one that the groups
   * had lost, or never had.
   */
  get isIntact(): boolean {
    return this.#isIntact
  }

  /** Ends the snapshot. Resolves to whether it is known to have lasted until now. */
  async end(): Promise<boolean> {
    this.leave()
    await this.#renewal
    await this.#lease(0, false)
    return this.#isIntact
  }

  /** Lets the lease run out. */
  leave(): void {
    clearInterval(this.#timer)
  }

  /**
   * Renews the lease, or ends it if `ms` is 0.
   * @param isRepeated another request will follow, and tell whether the lease has run out. A
   *   failure of this one is then ignored; otherwise the snapshot counts as lost
   */
  async #lease(ms: number, isRepeated: boolean): Promise<void> {
    const cut = await this.#renew(ms).catch(() => ({ isIntact: isRepeated }))
    this.#isIntact &&= cut.isIntact
  }
}
