// The rows of the suite `breadth` for classes, and for what is built on them.
import assert from 'node:assert/strict'
import type { Client } from '@halley/client'
import type { Room } from 'halley-dht/object'
import { until } from '../../../test/support/wait.ts'
import { repeat } from '../requests.ts'
import { AT_ONCE, callOf, type Verbs } from './interfaces.ts'
import { type Row, row, type Trial } from './row.ts'

const IMPORTS = `import { comet, crdt, indexes, query, Room } from 'halley-dht/object'\n`

const cardsIn = (field: string) => `export default class Board {
  cards = ${field}
  fill(count: number) { for (let at = 0; at < count; at++) this.cards.set('card' + at, { text: 'to do', votes: 0 }) }
  vote() { return ++this.cards.get('card0').votes }
}`

const SHELF = `export default class Shelf {
  fill(from: number, to: number) { for (let at = from; at < to; at++) comet.rows.put('row' + at, { at }) }
  change(turn: number) { comet.rows.put('row0', { at: turn }); return comet.rows.get('row0').at }
}`

const PLAYER = `export default class Player {
  score = 0
  rung = 0
  static indexes = indexes({ best: { key: ['score'] } })
  static async top() { return (await query(Player, 'best', { reverse: true, limit: 10 })).items[0].fields.score }
  win(score: number) { return this.score = score }
  arm() { comet.setTimer('ring', { after: 1 }) }
  rings() { return this.rung }
  onTimer() { this.rung++ }
}`

const ECHO = 'export default class Echo { calls = 0; echo(value: number) { this.calls++; return value } }'

/** Each of these runs makes N calls, and returns N. */
const STEPS = `export default async function steps(echo: string, count: number) {
  let done = 0
  while (done < count) done += await comet.object(echo, 'one').echo(1)
  return done
}`
const PARALLEL = `export default async function parallel(echo: string, count: number) {
  const calls = Array.from({ length: count }, (_, at) => comet.object(echo, 'n' + at % 10).echo(1))
  return (await Promise.all(calls)).length
}`

const CHAT = `export default class Chat extends Room {
  say(turn: number) { this.room.broadcast('said', turn) }
}`

/** Deploys a class under the trial's name. Returns a function that calls its instances without being timed. */
async function deploy({ name, halley }: Trial, source: string) {
  await halley.deploy(name, IMPORTS + source)
  return (id: string | number, method: string, ...args: number[]) =>
    callOf(halley.api)(name, `${id}`, method, ...args)
}

async function fillShelf(trial: Trial): Promise<void> {
  const call = await deploy(trial, SHELF)
  for (let at = 0; at < trial.size; at += 1_000)
    await call('one', 'fill', at, Math.min(trial.size, at + 1_000))
}

/** The players have the scores 1 to N. */
async function fillPlayers(trial: Trial) {
  const call = await deploy(trial, PLAYER)
  await repeat(trial.size, AT_ONCE, (at) => call(at, 'win', at + 1))
  return call
}

const voteOf = (what: string, field: string) =>
  row({
    what,
    size: 100,
    work: 'constant',
    verb: 'call',
    async prepare(call, trial) {
      await (await deploy(trial, cardsIn(field)))('one', 'fill', trial.size)
      return async (turn) => assert.equal(await call(trial.name, 'one', 'vote'), turn)
    }
  })

const runOf = (what: string, source: string) =>
  row({
    what,
    size: 20,
    work: 'linear',
    verb: 'run',
    async prepare(run, trial) {
      const { name, size, halley } = trial
      await halley.deploy(`${name}echo`, ECHO)
      await deploy(trial, source)
      return async (turn) => assert.equal(await run(name, `${turn}`, `${name}echo`, size), size)
    }
  })

declare class Chat extends Room<{ said: number }, number> {
  say(turn: number): void
}

/** N members, who leave with the trial. */
async function fillRoom(room: Verbs['room'], trial: Trial) {
  await deploy(trial, CHAT)
  const join = async () => {
    const member = room<Chat>(trial.name, 'one', { presence: 0 })
    await member.ready
    return member
  }
  const members = await Promise.all(Array.from({ length: trial.size }, join))
  trial.stack.defer(async () => void (await Promise.all(members.map((member) => member.leave()))))
  return { members, join }
}

/** Resolves when each member's listener has called `done`. */
function everyMember<Member>(members: Member[], listen: (member: Member, done: () => void) => () => void) {
  return Promise.all(
    members.map(async (member) => {
      const { promise, resolve } = Promise.withResolvers<void>()
      await promise.finally(listen(member, resolve))
    })
  )
}

export const CLASSES: Readonly<Record<string, Row>> = {
  call: voteOf('change one of an instance’s N records', 'new Map()'),
  'call-writable': voteOf('the same, always-writable', `crdt.map({ text: '', votes: crdt.counter() })`),
  'row-put': row({
    what: 'put one of N rows',
    size: 1_000,
    work: 'constant',
    verb: 'call',
    async prepare(call, trial) {
      await fillShelf(trial)
      return async (turn) => assert.equal(await call(trial.name, 'one', 'change', turn), turn)
    }
  }),
  rows: row({
    what: 'list N rows',
    size: 1_000,
    work: 'linear',
    verb: 'rows',
    async prepare(rows, trial) {
      await fillShelf(trial)
      return async () => assert.equal(await rows(`${trial.name}/one`), trial.size)
    }
  }),
  instances: row({
    what: 'list N instances',
    size: 100,
    work: 'linear',
    verb: 'instances',
    async prepare(instances, trial) {
      await fillPlayers(trial)
      return async () => assert.equal(await instances(trial.name), trial.size)
    }
  }),
  index: row({
    what: 'list an index of N',
    size: 100,
    work: 'linear',
    verb: 'index',
    async prepare(index, trial) {
      await fillPlayers(trial)
      return async () => assert.equal(await index(trial.name, 'best'), trial.size)
    }
  }),
  query: row({
    what: 'change one of N, and query the top ten',
    size: 100,
    work: 'constant',
    verb: 'query',
    async prepare(query, trial) {
      const call = await fillPlayers(trial)
      return async (turn) => {
        const score = await call(0, 'win', trial.size + turn)
        assert.equal(await query(trial.name, 'top'), score)
      }
    }
  }),
  timers: row({
    what: 'set N timers, and see them fire',
    size: 20,
    work: 'linear',
    verb: 'call',
    skips: 'command',
    async prepare(call, trial) {
      const { name, size } = trial
      await fillPlayers(trial)
      return async (turn) => {
        await repeat(size, AT_ONCE, (at) => call(name, `${at}`, 'arm'))
        await repeat(size, AT_ONCE, (at) => until(async () => (await call(name, `${at}`, 'rings')) === turn))
      }
    }
  }),
  steps: runOf('run a workflow of N steps', STEPS),
  'steps-parallel': runOf('the same, in parallel', PARALLEL),
  runs: row({
    what: 'list N runs',
    size: 50,
    work: 'linear',
    verb: 'runs',
    async prepare(runs, trial) {
      const { name, size, halley } = trial
      await deploy(trial, 'export default async function nothing() {}')
      await repeat(size, AT_ONCE, (at) => (halley.api as Client).workflow(name, `${at}`).run())
      return async () => assert.equal(await runs(name), size)
    }
  }),
  'room-join': row({
    what: 'join and leave a room of N',
    size: 20,
    work: 'linear',
    verb: 'room',
    async prepare(room, trial) {
      const { join } = await fillRoom(room, trial)
      return async () => {
        const member = await join()
        assert.ok(member.peers.length >= trial.size)
        await member.leave()
      }
    }
  }),
  broadcast: row({
    what: 'broadcast to a room of N',
    size: 20,
    work: 'linear',
    verb: 'room',
    async prepare(room, trial) {
      const { members } = await fillRoom(room, trial)
      return (turn) =>
        Promise.all([
          everyMember(members, (member, done) => member.on('said', (said) => said === turn && done())),
          members[0]!.call.say(turn)
        ])
    }
  }),
  presence: row({
    what: 'change a presence in a room of N',
    size: 20,
    work: 'linear',
    verb: 'room',
    async prepare(room, trial) {
      const [mover, ...others] = (await fillRoom(room, trial)).members
      return (turn) => {
        const seen = everyMember(others, (member, done) =>
          member.onPeers((peers) => peers.some(({ presence }) => presence === turn) && done())
        )
        mover!.setPresence(turn)
        return seen
      }
    }
  })
}
