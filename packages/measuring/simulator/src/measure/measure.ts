// The list of the simulator's measurements (`npm run sim -- --measure NAME`). Each has settings
// with defaults, which the command line may change.
import { CART_DEFAULTS, measureCart } from './cart.ts'
import { CHURN_DEFAULTS, measureChurn } from './churn.ts'
import { FILLING_DEFAULTS, measureFilling } from './filling.ts'
import { GROUPS_DEFAULTS, measureGroups } from './groups.ts'
import type { Results } from './large-world.ts'
import { measureNat, NAT_DEFAULTS } from './nat.ts'
import { measurePartition, PARTITION_DEFAULTS } from './partition.ts'
import { measureReplication, REPLICATION_DEFAULTS } from './replication.ts'
import { measureWatching, WATCHING_DEFAULTS } from './watching.ts'

interface Measurement {
  readonly defaults: object
  run(settings: never): Results
}

const MEASUREMENTS: Readonly<Record<string, Measurement>> = {
  cart: { defaults: CART_DEFAULTS, run: measureCart },
  churn: { defaults: CHURN_DEFAULTS, run: measureChurn },
  nat: { defaults: NAT_DEFAULTS, run: measureNat },
  filling: { defaults: FILLING_DEFAULTS, run: measureFilling },
  groups: { defaults: GROUPS_DEFAULTS, run: measureGroups },
  partition: { defaults: PARTITION_DEFAULTS, run: measurePartition },
  replication: { defaults: REPLICATION_DEFAULTS, run: measureReplication },
  watching: { defaults: WATCHING_DEFAULTS, run: measureWatching }
}

/**
 * Runs a measurement with settings such as `nodes=1000`.
 * @throws Error if there is no such measurement or setting
 */
export function measure(name: string, args: readonly string[]): Results {
  if (!Object.hasOwn(MEASUREMENTS, name))
    throw new Error(
      `there is no measurement "${name}"; there are ${Object.keys(MEASUREMENTS).join(', ')}`
    )
  const { defaults, run } = MEASUREMENTS[name] as Measurement
  const settings: Record<string, unknown> = { ...defaults }
  for (const arg of args) {
    const [setting = '', value = ''] = arg.split('=')
    if (!Object.hasOwn(settings, setting))
      throw new Error(`${name} takes ${Object.keys(settings).join(', ')}, not "${setting}"`)
    settings[setting] = typeof settings[setting] === 'number' ? Number(value) : value
  }
  return { measure: name, ...run(settings as never) }
}
