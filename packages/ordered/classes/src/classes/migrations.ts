// Follows the migrations of a class's instances, for its status and for its sweep (sweep.ts), which
// ends only when they have. An instance runs its migrations by itself, and has a timer for as long
// as it does (dht/objects/src/classes/migration-progress.ts).

import type { Timer } from '@halley/model'
import { migrationProgressOf, migrationTimerOf } from '@halley/objects'
import type { ClassStatus, Migrating, RunningMigration } from './api.ts'
import type { ClassParts, ScannedPage } from './parts.ts'

/** The most migrating instances that a status names. */
const NAMED = 20
/** Instances that are inspected at a time. */
const CONCURRENCY = 16
/** Between two looks, the sweep pauses for a tenth of the time so far, within these bounds. */
const PAUSE_MS = { shortest: 250, longest: 5_000 }

/** The instances that have not finished their migrations. */
export class UnfinishedMigrations {
  /** The timer of each, by its key. */
  readonly #timers = new Map<string, Pick<Timer, 'failures'>>()
  readonly #named: RunningMigration[] = []

  /** Undefined if there are none. */
  get count(): Migrating | undefined {
    const failing = [...this.#timers.values()].filter(
      ({ failures }) => failures !== undefined
    ).length
    return this.#timers.size === 0 ? undefined : { instances: this.#timers.size, failing }
  }

  get status(): Pick<ClassStatus, 'migrating' | 'migrations'> {
    const migrating = this.count
    return migrating === undefined ? {} : { migrating, migrations: this.#named }
  }

  /** @param objects scanned with their timers */
  add(className: string, objects: ScannedPage['objects']): void {
    for (const { key, timers, versions: [version] = [] } of objects) {
      const timer = migrationTimerOf(timers)
      if (timer === undefined) continue
      this.#timers.set(key, timer)
      const progress = this.#named.length < NAMED && version && migrationProgressOf(version.state)
      const [name, after] =
        Object.entries(progress || {}).find(([, reached]) => reached !== true) ?? []
      if (name !== undefined)
        this.#named.push({ id: key.slice(className.length + 1), name, after: `${after}` })
    }
  }

  /**
   * Waits until all have finished. Resolves to false if it has given up before.
   * @param mayContinue is asked often, with the count as of the last look
   */
  async follow(
    { clients, sleep, steady }: ClassParts,
    mayContinue: (count: Migrating) => Promise<boolean>
  ): Promise<boolean> {
    const since = steady()
    const look = async (key: string): Promise<void> => {
      const timer = migrationTimerOf((await clients.ordered.inspect(key)).versions[0]?.timers)
      if (timer === undefined) this.#timers.delete(key)
      else this.#timers.set(key, timer)
    }
    for (let count = this.count; count !== undefined; count = this.count) {
      if (!(await mayContinue(count))) return false
      await sleep(Math.min(Math.max((steady() - since) / 10, PAUSE_MS.shortest), PAUSE_MS.longest))
      const keys = [...this.#timers.keys()]
      for (let at = 0; at < keys.length; at += CONCURRENCY) {
        if (!(await mayContinue(count))) return false
        await Promise.all(keys.slice(at, at + CONCURRENCY).map(look))
      }
    }
    return true
  }
}

/** What the health of a node says about a class with migrations whose sweep has not ended. */
export function migrationWarning(name: string, migrating: Migrating | undefined): string {
  const advice = `"halley class status ${name}" shows the progress`
  if (migrating === undefined)
    return `the class ${name} is being upgraded, so migrations may be left; ${advice}`
  const { instances, failing } = migrating
  const failures = failing === 0 ? '' : `, and fail in ${failing}`
  return `the migrations of the class ${name} have not ended in ${instances} of its instances${failures}; ${advice}`
}
