// Scenarios as text, after etcd's: the inputs (after `>`) and below each the exact effects,
// compared as a whole. A scenario is the trace of node A. To see what changed, read the diff; to
// accept it, paste the new trace.
//
//   > write 1 k y over a1 on {a1} a1=x       a turn commits y, decided on that record
//     load k
//   > loaded k {a1} a1=x
//     store 0: k {a2} a2=y
//
// Records such as `{a1} a1=x` are in the notation of dht/model/test/words.ts, and `as 3.2.2` is the
// quorum N.R.W. The clock starts at 0. Each effect on the left is answered by an input on the
// right:
//
//   locate k               > located k ABCD       the key's preference list; the first N are homes
//   load k                 > loaded k {a1} a1=x   A's own copy; `unloaded`: the disk has failed
//   store 0: k …           > written 0            it is durable; `unwritten`: the disk has failed
//   to B: read 1 k         > from B record 1 …    RPC 1 and its answer; `failed 1`: a refusal
//   to B: write 2 k …      > from B stored 2      with `for C`, B keeps it with a hint for C
//
// The other lines:
//
//   > read 1 k             turn 1 needs a quorum read, which ends as `reconciled` or `unread`
//   > write 1 k …          ends as `committed`, with the new dots, or as `uncommitted`
//   > at 1000              the time; an RPC times out after 1,000 ms, and its peer is `silent`
//   > down B, up B         B counts as down, or as up; `lost B`: its connection has broken
//   > hinted C k           A's disk has a hint for C; a store adds `hints` and drops `unhints`
//   > load?, counts?       prints what is in flight (`questions` are RPCs), or the counters
//
// A dot such as `61` is the first write of an actor that begins with 6. A takes that new actor
// after its disk has refused a store.
import assert from 'node:assert/strict'
import type { ClientResponse, Message, ObjectRecord, Quorum, ReadScope } from '@halley/model'
import { actor, record, show, showDot, showVector } from '../../model/test/words.ts'
import type { ReplicationEffect } from '../src/effects.ts'
import { REPLICATION_DEFAULTS, type ReplicationOptions } from '../src/options.ts'
import { Replication } from '../src/replication.ts'
import { BROKEN, local, put, showStore } from './words.ts'

/**
 * A part that is built on the core. It gets each input first, and passes those that are not its own
 * to `next`.
 */
export type Layer = (
  core: Replication,
  world: { readonly now: () => number; readonly say: (line: string) => void }
) => (input: string, next: () => unknown) => unknown

/** Plays the inputs of `scenario` and compares the whole with the trace that results. */
export function scenario(
  scenario: string,
  options: Partial<ReplicationOptions> = {},
  layer?: Layer
): void {
  const expected = scenario
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
  const trace: string[] = []
  const replication = new Replication({
    self: 'A',
    actor: actor('a'),
    epoch: 0,
    uptime: undefined,
    boot: 0,
    options: { ...REPLICATION_DEFAULTS, ...options },
    wall: () => player.now,
    emit: (effect) => {
      // Emitted each time that an operation has to do without a node: late-coordinator.test.ts
      // tests it.
      if (effect.type !== 'missed') trace.push(showEffect(effect))
    }
  })
  const player: Player = new Player(replication)
  const play = layer?.(replication, { now: () => player.now, say: (line) => trace.push(line) })
  for (const line of expected) {
    if (!line.startsWith('>')) continue
    trace.push(line)
    const input = line.slice(1).trim()
    if (input.startsWith('at ')) player.now = Number(input.slice(3))
    const said = play === undefined ? player.play(input) : play(input, () => player.play(input))
    if (typeof said === 'string') trace.push(said)
  }
  assert.equal(trace.join('\n'), expected.join('\n'))
}

class Player {
  readonly #core: Replication
  now = 0

  constructor(core: Replication) {
    this.#core = core
  }

  /** Gives the input to the core; a question about the core is answered with a line of text. */
  play(input: string): unknown {
    const core = this.#core
    const { now } = this
    const [verb, ...words] = input.split(' ')
    const [first = '', second = '', ...rest] = words
    switch (verb) {
      case 'at':
        return core.tick(now)
      case 'read':
        return core.read(Number(first), second, scopeOf(rest), now, toldOf(rest.join(' ')))
      case 'refresh':
        return core.refresh(Number(first), second)
      case 'write':
        return core.write(Number(first), commitOf(second, rest.join(' ')), now)
      case 'located':
        return core.located(first, [second, ...rest].join('').split(''), now)
      case 'loaded':
        return core.loaded(first, { record: record([second, ...rest].join(' ')), local: null }, now)
      case 'unloaded':
        return core.unloaded(first, BROKEN, now)
      case 'written':
        return core.written(Number(first), now)
      case 'unwritten':
        return core.unwritten(Number(first), BROKEN, now)
      case 'from':
        return core.receive(first, messageOf(second, rest), now)
      case 'hinted':
        return core.hinted(first, second, now)
      case 'up':
        return core.up(first, now)
      case 'down':
        return core.down(first, now)
      case 'lost':
        return core.lost(first, now)
      case 'placement-changed':
        return core.placementChanged()
      case 'load?':
        return Object.entries(core.load)
          .map(([what, count]) => `${count} ${what}`)
          .join(', ')
      case 'counts?':
        return Object.entries(core.counts.all())
          .filter(([, count]) => count > 0)
          .map(([name, count]) => `${count} ${name}`)
          .join(', ')
      default:
        throw new Error(`no such input: ${verb}`)
    }
  }
}

// `everyone`, `new`, `narrow`, `as 5.3.3`, all of them, or none
function scopeOf(words: readonly string[]): ReadScope {
  const everyone = words.includes('everyone')
  const at = words.indexOf('as')
  const scope = { everyone, maybeNew: words.includes('new'), narrow: words.includes('narrow') }
  return at === -1 ? scope : { ...scope, quorum: quorumOf(words[at + 1] as string) }
}

// `told B {a1} a1=x`: node B knows this record
function toldOf(text: string) {
  const [, by = '', knows = ''] = /told (\w) (.*)$/.exec(text) ?? []
  return by === '' ? undefined : { by, knows: record(knows) }
}

function quorumOf(text: string): Quorum {
  const [n = 0, r = 0, w = 0] = text.split('.').map(Number)
  return { n, r, w }
}

// `y over a1 b1 on {a1 b1} a1=x`, `got=y over a1 on {a1} a1=x` (by a get), `local=7 on {a1} a1=x`;
// a trailing `as 5.3.3` is the quorum
function commitOf(key: string, text: string) {
  const found = /^(\S+)(?: over ([a-f0-9 ]+?))? on (\{.*?)(?: as (\d\.\d\.\d))?$/.exec(text)
  assert.ok(found, `"${text}" is not a commit`)
  const [, value = '', over, base = '', quorum = '3.2.2'] = found
  const what = value.startsWith('local=')
    ? { edits: [], local: local(value.slice(6)) }
    : value.startsWith('got=')
      ? { edits: [put(value.slice(4), over)], byGet: true as const }
      : { edits: [put(value, over)] }
  return { key, base: record(base), ...what, at: 0, quorum: quorumOf(quorum) }
}

const ANSWERED = {
  ok: true,
  coordinator: 'B',
  context: {},
  usage: { instructions: 0, steps: 0, memory: 0 }
} as const

/**
 * Parses a response: `ok`, `alone {a1} a1=x` for one from the node's own copy, or the code of a
 * failure, such as `STOPPING`. `NO_REPLICA@B` names the node that decides. `BUSY!` is declined for
 * trouble, and `CODE_TOO_LARGE!low` under the limits `low`.
 */
export function responseOf(text: string): ClientResponse {
  if (text.startsWith('alone ')) {
    const { context, siblings } = record(text.slice(6))
    const replies = siblings.map(({ dot, state }) => ({ dot, value: state }))
    return { ...ANSWERED, op: 'get', context, replies, alone: true }
  }
  if (text === 'ok') return { ...ANSWERED, op: 'get', replies: [] }
  const [, code = '', sign, detail = ''] = /^(\w+)([@!]?)(.*)$/.exec(text) ?? []
  const details = { [sign === '@' ? 'decides' : 'declined']: detail }
  return { ok: false, failure: { code, message: '', ...(sign && { details }) } }
}

export function messageOf(type: string, [id, ...rest]: string[]): Message {
  const head = { id: Number(id) }
  switch (type) {
    case 'read':
      return { type, ...head, key: rest[0] as string }
    case 'write': {
      const [, key = '', text = '', hint] =
        /^(\S+) (.*?)(?: for (\S+))?$/.exec(rest.join(' ')) ?? []
      return { type, ...head, key, record: record(text), ...(hint === undefined ? {} : { hint }) }
    }
    case 'record':
      return { type, ...head, record: record(rest.join(' ')) }
    case 'confirm':
      return { type, ...head, request: Number(rest[0]) }
    case 'failed':
      return { type, ...head, failure: BROKEN }
    case 'response':
      return { type, ...head, response: responseOf(rest.join(' ')) }
    default:
      return { type: type as 'stored', ...head }
  }
}

function showEffect(effect: Exclude<ReplicationEffect, { type: 'missed' }>): string {
  switch (effect.type) {
    case 'message.send':
      return `to ${effect.to}: ${showMessage(effect.message)}`
    case 'storage.store':
      return `store ${effect.id}: ${showStore(effect.store)}`
    case 'operator.repaired':
      return `repaired ${effect.id}: ${JSON.stringify(effect.report)}`
    case 'operator.counted':
      return `counted ${effect.id}: ${JSON.stringify(effect.count)}`
    case 'operator.collected':
      return `collected ${effect.id}: ${effect.page.objects.map(({ key }) => key).join(', ')}`
    case 'storage.remember':
      return `remember ${effect.uptime.seenAt}`
    case 'storage.timers':
      return `timers ${effect.max}${effect.after === undefined ? '' : ` after ${effect.after.due} ${effect.after.key}`}`
    case 'timer':
      return `timer ${effect.key} ${effect.on}`
    case 'storage.load':
      return `load ${effect.key}`
    case 'locate':
    case 'merge':
    case 'news':
    case 'stuck':
    case 'owned.validate':
    case 'owned.refused':
      return `${effect.type} ${effect.key}`
    case 'storage.list': {
      const { n, regions, after } = effect.listing
      const where = regions.map((region) => region.toString(2)).join(' ')
      return `list ${effect.id}: n=${n} ${where}${after === undefined ? '' : ` after ${after}`}`
    }
    case 'invariant.broken':
      return `broken: ${effect.message}`
    case 'silent':
      return `silent ${effect.peer}`
    case 'reconciled': {
      const { n, r, w } = effect.reconciled.quorum
      return `reconciled ${effect.turn}: ${show(effect.reconciled.record)} as ${n}.${r}.${w}`
    }
    case 'refreshed':
      return `refreshed ${effect.turn}: ${show(effect.copy.record)}`
    case 'committed':
      return `committed ${effect.turn}: ${show(effect.record)} as [${effect.dots.map(showDot).join(' ')}]`
    case 'unread':
      return `unread ${effect.turn}: ${showFailure(effect.failure)}`
    case 'uncommitted':
      return `uncommitted ${effect.turn}: ${showFailure(effect.failure)}${effect.mayBeVisible ? ', others may have it' : ''}`
  }
}

export function showMessage(message: Message): string {
  const head = `${message.type} ${message.id}`
  const copy = (record: ObjectRecord): string => show(record)
  switch (message.type) {
    case 'read':
      return `${head} ${message.key}`
    case 'write':
      return `${head} ${message.key} ${copy(message.record)}${message.hint === undefined ? '' : ` for ${message.hint}`}`
    case 'record':
      return `${head} ${copy(message.record)}`
    case 'request':
      return `${head} ${message.request.op} ${message.request.key}${message.via === undefined ? '' : `, ${message.via}`}${showKnown(message)}`
    case 'confirm':
      return `${head} for ${message.request}`
    case 'failed':
      return `${head} ${message.failure.code}`
    default:
      return head
  }
}

function showKnown({ knows }: Message & { type: 'request' }): string {
  return knows === undefined ? '' : `, knows {${showVector(knows.context)}}`
}

export function showResponse(response: ClientResponse): string {
  return response.ok ? `ok {${showVector(response.context)}}` : showFailure(response.failure)
}

function showFailure({ code, details = {} }: { code: string; details?: object }): string {
  return [code, ...Object.entries(details).map(([name, value]) => `${name} ${value}`)].join(' ')
}
