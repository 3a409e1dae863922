// Checks messages and webhooks in simulated runs with ordered objects. Accounts (account.ts)
// transfer money to each other while the faults strike, and report each transfer by a webhook to an
// unreliable receiver. When the faults have healed and the outboxes are empty:
//
// - each account has received exactly what the others have sent it, in their order, and the sum of
//   all balances is unchanged;
// - the receiver has seen the webhook of each committed transfer, always under one id, and none of
//   a discarded run;
// - each send has had one answer, which is its own.
//
// Nothing is checked if the faults may have destroyed committed data (`hasLostNothing`). A
// transfer's `item` is its unique name. Of the base class, `isOpen` holds until the faults end, and
// `ways` collects the mechanisms that the run has used, for the report on coverage.

import { decodeValue, encodeValue, orderedKey, PLAIN_VALUE_BYTES } from '@halley/model'
import type { Violation } from '../check/story.ts'
import type { Plan } from '../plan/plan.ts'
import type { Outside } from '../world/outside.ts'
import { sourceOf } from '../world/programs.ts'
import type { World } from '../world/world.ts'
import { type Account, OPENING_BALANCE, REFUSED_AMOUNT } from './account.ts'
import { Workload } from './workload.ts'

/**
 * Two keys have a slash, like that of an instance. A message to such a key makes the leader of its
 * group look for a class first.
 */
const ACCOUNTS = ['ann', 'ben', 'bank/cy', 'bank/dee']

/** The error codes of a message to an account that does not exist yet. */
const ABSENT: readonly unknown[] = ['NOT_FOUND', 'CLASS_UNKNOWN']

const REQUESTS = 50

/**
 * After the faults, the outboxes have this long to drain. That covers the backoff of a webhook
 * which has failed all the time.
 */
const DRAIN_MS = 120_000

export class Bank extends Workload {
  /** The ids under which the receiver has seen each item. */
  readonly #seen = new Map<string, Set<string>>()

  constructor(plan: Plan, world: World) {
    super('bank', plan, world)
    world.outside = { ...world.outside, post: this.#receive }
    this.#transfer(REQUESTS)
  }

  check(hasLostNothing: boolean): Violation[] {
    if (!hasLostNothing) return []
    const { agenda } = this.world
    const until = agenda.now + DRAIN_MS
    for (;;) {
      // Webhooks and answers cause no further sends, so an outbox that is empty stays empty.
      const waiting = ACCOUNTS.map((name) => this.#waitingAt(name)).find(
        (what) => what !== undefined
      )
      const accounts = waiting === undefined ? this.#readAll() : undefined
      if (accounts !== undefined) return this.#violations(accounts)
      if (agenda.now > until)
        return [
          { check: 'drained', message: waiting ?? 'the accounts cannot be read', at: agenda.now }
        ]
      agenda.pass(2_000)
    }
  }

  /**
   * Sends `left` more requests with transfers, at random intervals. One that finds no account only
   * leads to its creation.
   */
  #transfer(left: number): void {
    const prng = this.prng
    if (left === 0 || !this.isOpen) return
    const from = prng.pick(ACCOUNTS)
    const transfers = Array.from({ length: prng.pick([1, 1, 2, 5]) }, (_, at) => ({
      to: prng.pick(ACCOUNTS),
      amount: 1 + prng.below(20),
      item: `${from}.${left}.${at}`
    }))
    const [node, key] = [prng.pick(this.plan.nodes), orderedKey(from)]
    this.send(
      node,
      { op: 'put', key, update: true, value: encodeValue({ transfers }) },
      (response) => {
        if (this.isOpen && !response.ok && response.failure.code === 'NOT_FOUND')
          this.send(node, { op: 'put', key, code: sourceOf('account') })
      }
    )
    this.world.agenda.after(prng.below(prng.pick([10, 800])), () => this.#transfer(left - 1))
  }

  /** Plays the webhooks' destination. While the faults last, it sometimes fails or hangs. */
  readonly #receive: Outside['post'] = (_, { id, path: item }, done) => {
    const ids = this.#seen.get(item)
    if (ids !== undefined) this.ways.add('repeated webhook')
    this.#seen.set(item, (ids ?? new Set<string>()).add(id))
    const mood = this.isOpen ? this.prng.pick(['fine', 'fine', 'fine', 'fails', 'hangs']) : 'fine'
    const result = mood === 'fails' ? { status: 503 } : { status: 200, body: encodeValue(item) }
    if (mood !== 'hangs') this.world.agenda.after(this.prng.below(300), () => done(result))
  }

  #waitingAt(name: string): string | undefined {
    const response = this.answerTo({ op: 'inspect', key: orderedKey(name) })
    if (response?.ok !== true || response.op !== 'inspect') return `${name} cannot be inspected`
    // An open network shows only the size.
    const { size = 0, waiting = [] } = response.outbox ?? {}
    return size > 0 ? `${name} still has ${size} sends: ${JSON.stringify(waiting[0])}` : undefined
  }

  #readAll(): Map<string, Account> | undefined {
    const accounts = new Map<string, Account>()
    for (const name of ACCOUNTS) {
      const response = this.answerTo({ op: 'get', key: orderedKey(name) })
      if (response?.ok !== true || response.op !== 'get') return undefined
      for (const { value } of response.replies)
        accounts.set(name, decodeValue(value, name, PLAIN_VALUE_BYTES) as Account)
    }
    return accounts
  }

  #violations(accounts: ReadonlyMap<string, Account>): Violation[] {
    const violations: Violation[] = []
    const expect = (check: string, what: string, found: unknown, expected: unknown): void => {
      const [is, should] = [found, expected].map((value) => JSON.stringify(value))
      if (is !== should) violations.push({ check, message: `${what}: ${is} instead of ${should}` })
    }
    const all = [...accounts.values()]
    const total = all.reduce((sum, { balance }) => sum + balance, 0)
    expect('sum', 'the sum of all accounts', total, accounts.size * OPENING_BALANCE)
    const committed = all.flatMap(({ sent }) => sent.map(({ item }) => item))
    expect(
      'webhooks',
      'the webhooks that were seen',
      [...this.#seen.keys()].sort(),
      committed.sort()
    )
    const ids = [...this.#seen.values()].flatMap((some) => [...some])
    const onePerItem = [this.#seen.size, this.#seen.size]
    expect(
      'webhooks',
      'the ids, and the different ones',
      [ids.length, new Set(ids).size],
      onePerItem
    )
    for (const [name, { sent, answers }] of accounts) {
      // The transfers that failed because the receiving account did not exist yet, with their
      // errors.
      const missed = new Map(
        answers.flatMap(([, item, result]) => (ABSENT.includes(result) ? [[item, result]] : []))
      )
      // Each transfer has two answers. Its message is answered with its item or an error code, and
      // its webhook with its item.
      const expected = sent.flatMap(({ item, amount }) => [
        ['message', item, missed.get(item) ?? (amount === REFUSED_AMOUNT ? 'REFUSED' : item)],
        ['webhook', item, item]
      ])
      expect('answers', `the answers to ${name}`, answers.toSorted(), expected.sort())
      for (const [other, { received }] of accounts) {
        const deposits = sent.filter(
          ({ to, amount, item }) => to === other && amount !== REFUSED_AMOUNT && !missed.has(item)
        )
        if (deposits.length > 0) this.ways.add('message')
        const found = received.filter((item) => item.startsWith(`${name}.`))
        const deposited = deposits.map(({ item }) => item)
        expect('messages', `what ${other} has from ${name}`, found, deposited)
      }
    }
    return violations
  }
}
