// Checks indexes in simulated runs with ordered objects. The "league" is a class whose instances
// are players. Calls change and delete them while the faults strike, and queries read their index.
// A second index is deployed meanwhile, and each node learns of it at a different time.
//
// - A page of a query has each change that was answered before the query began, and none that is
//   never committed.
// - When the faults have healed, both indexes equal a scan of the instances, also after a recovery.

import type { Millis } from '@halley/basics'
import {
  type IndexDefinition,
  type IndexItem,
  indexId,
  itemOfEntry,
  spanOfRange
} from '@halley/class-model'
import { encodeValue, type NodeId, orderedKey } from '@halley/model'
import type { Violation } from '../check/story.ts'
import type { Plan } from '../plan/plan.ts'
import type { Report, World } from '../world/world.ts'
import { itemsOf, TERMS } from './clients.ts'
import { catalogOf, Workload } from './workload.ts'

/** A plan with this key has a league. */
export const LEAGUE_KEY = 'league/other'

/** The ids of the instances. The last two are deleted now and then. */
const PLAYERS = ['ann', 'ben', 'cy', 'dee', 'eve', 'flo']
const LASTING = PLAYERS.slice(0, -2)

/** A call appends an item to the player's `items`, and also stores it as `rank`. */
const RANKS: IndexDefinition = { key: ['rank'], where: 'rank', with: ['items'] }
const ITEMS: IndexDefinition = { key: ['items'], where: 'rank' }

const CATALOGS = [catalogOf('league', 1, [RANKS]), catalogOf('league', 2, [RANKS, ITEMS])]

const ROUNDS = 60

/** After the faults, the indexes have this long to be built again. */
const BUILD_MS = 30_000

export class League extends Workload {
  /** The items that calls have been answered for, with their players. */
  readonly #answered: (readonly [player: string, item: string])[] = []
  /** Each page, with the number of calls that were answered before its query began. */
  readonly #pages: {
    readonly items: readonly IndexItem[]
    readonly answered: number
    readonly at: Millis
  }[] = []

  constructor(plan: Plan, world: World) {
    super('league', plan, world)
    // Each node has the first catalog until its time in `heardAt`, and the second from then on.
    const heardAt = new Map(
      plan.nodes.map((node) => [node, world.agenda.now + 2_000 + this.prng.below(4_000)])
    )
    const indexes = (node: NodeId) => CATALOGS[Number(world.agenda.now >= (heardAt.get(node) ?? 0))]
    world.outside = { ...world.outside, indexes }
    this.#play(ROUNDS)
  }

  check(hasLostNothing: boolean): Violation[] {
    const { agenda } = this.world
    const until = agenda.now + BUILD_MS
    // A call that was delayed may still arrive, so only a difference that stays counts.
    for (; ; agenda.pass(2_000)) {
      const scan = this.#scan()
      const message = this.#difference(scan)
      if (message === undefined) return hasLostNothing ? this.#checkPages(scan) : []
      if (agenda.now > until) return [{ check: 'index', message, at: agenda.now }]
    }
  }

  /**
   * Plays `left` more rounds. Simultaneous calls form a batch, and a query follows right after
   * their answers.
   */
  #play(left: number): void {
    const prng = this.prng
    if (left === 0 || !this.isOpen) return
    const [player, node] = [prng.pick(PLAYERS), prng.pick(this.plan.nodes)]
    const key = orderedKey(`league/${player}`)
    if (!LASTING.includes(player) && prng.chance(0.3)) this.send(node, { op: 'delete', key })
    for (let calls = prng.pick([1, 1, 4]); calls > 0; calls--) {
      const item = `${prng.below(1_000)}.${left}.${calls}`
      const request = {
        op: 'call',
        key,
        payload: encodeValue([item, 'ranked']),
        instance: TERMS
      } as const
      this.send(node, request, ({ ok }) => {
        if (ok) this.#answered.push([player, item])
        if (ok && calls === 1) this.#observe()
      })
    }
    this.world.agenda.after(prng.below(20), () => this.#observe())
    this.world.agenda.after(prng.below(prng.pick([10, 800])), () => this.#play(left - 1))
  }

  /** Queries the index at a random node, and keeps the page for `#checkPages`. */
  #observe(): void {
    const [answered, at] = [this.#answered.length, this.world.agenda.now]
    this.#query(this.prng.pick([...this.world.hosts.keys()]), RANKS, (items) => {
      if (items === undefined) return
      this.ways.add('index')
      this.#pages.push({ items, answered, at })
    })
  }

  #checkPages(scan: ReadonlyMap<string, readonly string[]>): Violation[] {
    for (const { items, answered, at } of this.#pages)
      for (const player of LASTING) {
        const entries = items.filter(({ id }) => id === player)
        const shown = (entries[0]?.fields.items ?? []) as readonly string[]
        const missed = this.#answered
          .slice(0, answered)
          .find(([id, item]) => id === player && !shown.includes(item))
        const stray = shown.find((item, index) => item !== scan.get(player)?.[index])
        const fault =
          (entries.length > 1 && `has ${entries.length} entries`) ||
          (missed && `lacks ${missed[1]}, which was answered before`) ||
          (stray && `has ${stray}, which was never committed`)
        if (fault) return [{ check: 'index', message: `on a page, ${player} ${fault}`, at }]
      }
    return []
  }

  /** The items of each player that can be read. */
  #scan(): Map<string, readonly string[]> {
    const scan = new Map<string, readonly string[]>()
    for (const player of PLAYERS) {
      const response = this.answerTo({ op: 'get', key: orderedKey(`league/${player}`) })
      if (response?.ok) scan.set(player, itemsOf(response) ?? [])
    }
    return scan
  }

  /** Describes an index whose entries differ from the scan of the instances. */
  #difference(scan: ReadonlyMap<string, readonly string[]>): string | undefined {
    for (const definition of [RANKS, ITEMS]) {
      const [field = ''] = definition.key
      const page = this.waitFor<IndexItem[] | undefined>((node, done) =>
        this.#query(node, definition, done)
      )
      const found = page
        ?.filter(({ id }) => scan.has(id))
        .map(({ id, fields }) => `${fields[field]} ${id}`)
      // RANKS has an entry for a player's last item, and ITEMS one for each item.
      const expected = [...scan]
        .flatMap(([id, items]) =>
          [...new Set(items.slice(definition === RANKS ? -1 : 0))].map((item) => `${item} ${id}`)
        )
        .sort()
      if (found?.join() !== expected.join())
        return `the index of ${field} has ${found} instead of ${expected}`
    }
    return undefined
  }

  /** `done` gets nothing if the query fails, or if the index is being built. */
  #query(
    node: NodeId,
    definition: IndexDefinition,
    done: (items: IndexItem[] | undefined) => void
  ): void {
    const span = spanOfRange(definition, {})
    const question = { op: 'page', id: indexId('league', definition), span, limit: 1_000 } as const
    const told = (report: Report): void => {
      if (report.type !== 'operator.answered' || !('ready' in report.answer)) return done(undefined)
      const { ready, all, entries } = report.answer
      done(ready === all ? entries.map((entry) => itemOfEntry(definition, entry)) : undefined)
    }
    this.world.question(
      node,
      { type: 'order.ask', question: { kind: 'index', question } },
      { told }
    )
  }
}
