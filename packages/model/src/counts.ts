// Counters for the status and the metrics of a node. Each package has one table of counters, with a help text for each name.
// Only names in the table can be counted, and all of them are reported, even while they are 0.
//
//   export const REPLICATION_COUNTS = { handedOver: 'requests handed to other nodes to coordinate', … }
//   const counts = new Counts(REPLICATION_COUNTS)
//   counts.add('handedOver')

export class Counts<Name extends string> {
  readonly #counts: Record<Name, number>

  /** @param table a help text for each name */
  constructor(table: Readonly<Record<Name, string>>) {
    const names = Object.keys(table) as Name[]
    this.#counts = Object.fromEntries(names.map((name) => [name, 0])) as Record<Name, number>
  }

  add(name: Name, by = 1): void {
    this.#counts[name] += by
  }

  /** The counters since the start, one for each name of the table. */
  all(): Readonly<Record<Name, number>> {
    return { ...this.#counts }
  }
}
