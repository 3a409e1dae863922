// The rule that says whether the figures of a cluster have levelled off.

/** Figures by their names. A name has the form `unit: table`. */
export type Figures = ReadonlyMap<string, number>

/**
 * A figure has levelled off if it grows by at most this factor, plus the noise of its unit. A
 * figure that leaks doubles.
 */
const FACTOR = 1.25

const NOISE = {
  'bytes on disk': 1_000,
  'values in memory': 40,
  'messages an hour': 300,
  'bytes an hour': 50_000
}

type Unit = keyof typeof NOISE

/**
 * Tables that are exempt. Each has a limit in its code, but under the month's small load it still
 * grows or fluctuates below that limit. The comments name the limits.
 */
const BOUNDED: readonly string[] = [
  // The first argument of `memoize`.
  'memoize.results',
  // 4,096 queries each.
  'RecentQueries.#newer',
  'RecentQueries.#older',
  // 16 samples for each Raft group.
  'Admission.#uncontendedLatencies',
  // 8 MiB of text.
  'Logs.#byKey',
  // One set of counters for each kind of condition.
  'EventMonitor.#countersAtBegin',
  // One entry for each Raft group.
  'Witnesses.#believed',
  'Witnesses.#inquiries',
  // What is left of one round of anti-entropy.
  'ExchangeQueue.#plans',
  // As many slots as there have been entries at a time. Entries that stay would show in `#indices`.
  'TransitMap.#values',
  'TransitMap.#free',
  // A free list, which is never longer than the tree has been large.
  'HashTree.#unusedGroups'
]

export function addTo(figures: Map<string, number>, name: string, amount: number): void {
  figures.set(name, (figures.get(name) ?? 0) + amount)
}

/** `640,113 bytes on disk, 80,250 messages an hour` */
export function totalsOf(figures: Figures): string {
  const totals = new Map<string, number>()
  for (const [name, size] of figures) addTo(totals, unitOf(name), size)
  return [...totals].map(([unit, total]) => `${show(total)} ${unit}`).join(', ')
}

/**
 * Compares each figure's lowest value in the late stages with its highest in the early ones, so
 * that a figure which only fluctuates passes.
 *
 * @param late measured when the cluster was twice as old
 */
export function growthOf(early: readonly Figures[], late: readonly Figures[]): string[] {
  return [...(late[0]?.keys() ?? [])].flatMap((name) => {
    const sizesIn = (stages: readonly Figures[]) => stages.map((figures) => figures.get(name) ?? 0)
    const before = Math.max(...sizesIn(early))
    const size = Math.min(...sizesIn(late))
    const isLevel = size <= FACTOR * before + NOISE[unitOf(name)]
    if (isLevel || BOUNDED.some((table) => name.endsWith(table))) return []
    return `${name} has grown from ${show(before)} to ${show(size)}`
  })
}

function unitOf(name: string): Unit {
  return name.slice(0, name.indexOf(':')) as Unit
}

function show(size: number): string {
  return Math.round(size).toLocaleString('en-US')
}
