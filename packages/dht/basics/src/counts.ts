// Counters for the status and the metrics of a node. Each package has one table of counters, with a
// help text for each name. Only names in the table can be counted, and all of them are reported,
// even while they are 0.
//
//   export const REPLICATION_COUNTS = { handedOver: 'requests handed to other nodes', … }
//   const counts = new Counts(REPLICATION_COUNTS)
//   counts.add('handedOver')

export class Counts<Name extends string> {
  readonly #table: Readonly<Record<Name, string>>
  /** Only those that have counted anything. Most never do. */
  readonly #counts = new Map<Name, number>()

  /** @param table a help text for each name */
  constructor(table: Readonly<Record<Name, string>>) {
    this.#table = table
  }

  add(name: Name, by = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + by)
  }

  /** @param sums a name that is absent there counts as 0 */
  addTo(sums: Partial<Record<Name, number>>): void {
    for (const [name, count] of this.#counts) sums[name] = (sums[name] ?? 0) + count
  }

  /** The counters since the start, one for each name of the table. */
  all(): Readonly<Record<Name, number>> {
    const names = Object.keys(this.#table) as Name[]
    return Object.fromEntries(names.map((name) => [name, this.#counts.get(name) ?? 0])) as Record<
      Name,
      number
    >
  }
}

/**
 * Always-writable and ordered objects both count these. The node reports the sums, so one alert
 * covers both.
 */
export const NO_ROOM_COUNTS = {
  storesRefused:
    'writes that the disk refused, or had no room for. The leader of a group also counts those for which most members had no room. Make room on the disk, or check whether it works',
  ownersFull:
    'writes refused because the objects of their owner would exceed an owner’s storage limit: clients get 507. `halley inspect KEY` names the owner of an object. Delete objects, or raise `--owner-storage`',
  visitorsFull:
    'writes refused because the storage is nearly full, and their visitor has used up its [share](../operate/resources.md#fair-shares): clients get 507',
  storageFull:
    'writes refused because the objects at this node would exceed its storage limit: clients get 507. Delete objects, or raise `--storage`'
} as const
