// Checks unique indexes in simulated runs with ordered objects. A few new instances at a time try
// to take the same name (a "signup") while the faults strike. Some give their name up again, and
// another instance tries to take it right afterwards. When the faults have healed:
//
// - No name has two holders.
// - An instance whose call succeeded has had its name, and one that was refused has not changed.
// - A name that was refused has had a holder, and one without a holder can be taken.

import type { IndexDefinition } from '@halley/class-model'
import { type ClientResponse, encodeValue, type NodeId, orderedKey } from '@halley/model'
import type { Violation } from '../check/story.ts'
import type { Plan } from '../plan/plan.ts'
import type { World } from '../world/world.ts'
import { itemsOf, TERMS } from './clients.ts'
import { ANSWER_MS, catalogOf, Workload } from './workload.ts'

/** A plan with this key has signups. */
export const SIGNUPS_KEY = 'member/other'

/**
 * A call appends a name to the instance's `items`, and stores it in the indexed field `rank`. So
 * the instance holds the name that is its last item.
 */
const NAMES: IndexDefinition = { key: ['rank'], unique: true }

const CATALOG = catalogOf('member', 1, [NAMES])

const ROUNDS = 40

/**
 * After the faults, a violation counts if it lasts this long. A call that was delayed may still
 * arrive.
 */
const SETTLING_MS = 30_000

/** One instance, and the name that it has tried to take. */
interface Signup {
  readonly id: string
  readonly name: string
  outcome?: 'answered' | 'refused'
}

export class Signups extends Workload {
  readonly #signups: Signup[] = []

  constructor(plan: Plan, world: World) {
    super('signups', plan, world)
    world.outside = { ...world.outside, indexes: () => CATALOG }
    this.#play(ROUNDS)
  }

  check(hasLostNothing: boolean): Violation[] {
    if (!hasLostNothing) return []
    const { agenda } = this.world
    for (const until = agenda.now + SETTLING_MS; ; agenda.pass(5_000)) {
      const message = this.#fault()
      if (message === undefined) return []
      if (agenda.now > until) return [{ check: 'unique', message, at: agenda.now }]
    }
  }

  /** Plays `left` more rounds. In each, two or three new instances compete for a new name. */
  #play(left: number): void {
    const [prng, { agenda }] = [this.prng, this.world]
    if (left === 0 || !this.isOpen) return
    for (let competitors = 2 + prng.below(2); competitors > 0; competitors--)
      agenda.after(prng.below(prng.pick([1, 30])), () =>
        this.#signUp(`name ${left}`, prng.pick(this.plan.nodes), (winner) => {
          if (prng.chance(0.6)) agenda.after(prng.below(1_000), () => this.#passOn(winner))
        })
      )
    agenda.after(prng.below(700), () => this.#play(left - 1))
  }

  /**
   * The holder gives its name up, and a new instance tries to take it without waiting. So the new
   * one may see a release that is never committed.
   */
  #passOn({ id, name }: Signup): void {
    const [prng, { nodes }] = [this.prng, this.plan]
    if (!this.isOpen) return
    this.#call(prng.pick(nodes), id, `former ${id}`, () => {})
    this.world.agenda.after(prng.below(100), () => this.#signUp(name, prng.pick(nodes)))
  }

  #signUp(name: string, node: NodeId, won?: (signup: Signup) => void): Signup {
    const signup: Signup = { id: `m${this.#signups.length}`, name }
    this.#signups.push(signup)
    this.#call(node, signup.id, name, (response) => {
      if (response.ok) {
        signup.outcome = 'answered'
        won?.(signup)
      } else if (
        response.failure.code === 'UNIQUE_TAKEN' &&
        response.failure.details?.outcome === undefined
      ) {
        signup.outcome = 'refused'
        this.ways.add('unique')
      }
    })
    return signup
  }

  /** Describes the first broken rule of those at the top of this file, or returns undefined. */
  #fault(): string | undefined {
    const items = this.#scan()
    if (items.size < this.#signups.length) return 'some instances cannot be read'
    const newcomers: Signup[] = []
    for (const [name, signups] of Map.groupBy(this.#signups, ({ name }) => name)) {
      const takers = signups.filter(({ id }) => items.get(id)?.includes(name))
      const holders = takers.filter(({ id }) => items.get(id)?.at(-1) === name)
      if (holders.length > 1) return `${holders.map(({ id }) => id).join(' and ')} have the ${name}`
      for (const signup of signups) {
        const { id, outcome } = signup
        if (outcome !== undefined && takers.includes(signup) !== (outcome === 'answered'))
          return `${id} was ${outcome}, but has the items ${items.get(id)}`
        if (outcome === 'refused' && takers.length === 0)
          return `${id} was refused the ${name}, which nobody took`
      }
      if (holders.length === 0) newcomers.push(this.#signUp(name, this.liveNode()))
    }
    this.world.agenda.pass(ANSWER_MS, () => newcomers.every(({ outcome }) => outcome !== undefined))
    const blocked = newcomers.find(({ outcome }) => outcome !== 'answered')
    return blocked && `nobody has the ${blocked.name}, but ${blocked.id} could not take it`
  }

  /** The items of each instance that can be read. */
  #scan(): Map<string, readonly string[]> {
    const items = new Map<string, readonly string[]>()
    let answers = 0
    for (const { id } of this.#signups)
      this.send(this.liveNode(), { op: 'get', key: keyOf(id) }, (response) => {
        answers++
        if (response.ok) items.set(id, itemsOf(response) ?? [])
      })
    this.world.agenda.pass(ANSWER_MS, () => answers === this.#signups.length)
    return items
  }

  #call(
    node: NodeId,
    id: string,
    name: string,
    answered: (response: ClientResponse) => void
  ): void {
    const payload = encodeValue([name, 'ranked'])
    this.send(node, { op: 'call', key: keyOf(id), payload, instance: TERMS }, answered)
  }
}

function keyOf(id: string): string {
  return orderedKey(`member/${id}`)
}
