// The base class of the extra workloads of simulated runs with ordered objects: bank.ts, league.ts
// and signups.ts. Each makes requests of its own while the faults strike, and checks their outcome
// when the faults have healed.

import { createPrng, type Millis, type Prng } from '@halley/basics'
import { type IndexDefinition, indexId } from '@halley/class-model'
import type { ClientRequest, ClientResponse, NodeId } from '@halley/model'
import type { IndexCatalog } from '@halley/node/cores'
import type { Violation } from '../check/story.ts'
import type { Plan } from '../plan/plan.ts'
import type { World } from '../world/world.ts'
import type { OrderedWay } from './ways.ts'

/** How long a check waits for an answer. */
export const ANSWER_MS: Millis = 10_000

export abstract class Workload {
  /** The mechanisms that this workload has seen in use, for the report on coverage (ways.ts). */
  readonly ways = new Set<OrderedWay>()
  /** False once the faults have ended. No further request begins then. */
  isOpen = true
  protected readonly plan: Plan
  protected readonly world: World
  protected readonly prng: Prng
  readonly #name: string

  constructor(name: string, plan: Plan, world: World) {
    this.#name = name
    this.plan = plan
    this.world = world
    this.prng = createPrng(`${plan.seed}/${name}`)
  }

  /** @param hasLostNothing whether all that was committed must still be there */
  abstract check(hasLostNothing: boolean): Violation[]

  protected send(node: NodeId, request: ClientRequest, answered = (_: ClientResponse) => {}): void {
    this.world.ask(node, this.#name, request, { answered })
  }

  protected liveNode(): NodeId {
    return this.prng.pick([...this.world.hosts.values()].filter(({ isUp }) => isUp)).id
  }

  /** Asks a node that is up, and lets time pass until it has answered. */
  protected waitFor<T>(ask: (node: NodeId, done: (answer: T) => void) => void): T | undefined {
    const answers: T[] = []
    ask(this.liveNode(), (answer) => answers.push(answer))
    this.world.agenda.pass(ANSWER_MS, () => answers.length > 0)
    return answers[0]
  }

  protected answerTo(request: ClientRequest): ClientResponse | undefined {
    return this.waitFor((node, done) => this.send(node, request, done))
  }
}

/** The catalog of a cluster whose only class has these indexes. */
export function catalogOf(
  className: string,
  revision: number,
  all: IndexDefinition[]
): IndexCatalog {
  const indexes = all.map((definition) => ({ className, definition, declared: new Map() }))
  return {
    revision,
    indexes: new Map(indexes.map((index) => [indexId(className, index.definition), index]))
  }
}
