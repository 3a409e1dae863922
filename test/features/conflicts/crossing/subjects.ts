// The object on which crossing.test.ts runs its operations, as a single object and as an instance
// of a class, and what a user can observe of it.
//
// Its state is a set of marks (texts that operations and ticks add) and its `replication`, so its
// onMerge loses nothing. It has three releases. The second differs from the first only in its
// answer, and the third has an onUpgrade that moves the marks to another field.
//
// In a variant with jobs, the timer `next` and the lifetime follow from the marks: each opens or
// closes a job.
import { createOperatorKey, HalleyError } from 'halley'
import type { TestNode } from '../../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../../support/class-code.ts'

export interface Variant {
  readonly isClass: boolean
  readonly hasMerge: boolean
  readonly hasOwner: boolean
  readonly isOpen: boolean
  readonly hasJobs?: true
  /** The fields have crdt types. The object then merges, but has an onMerge only for its jobs. */
  readonly hasCrdt?: true
}

export function hasOnMerge({ hasMerge, hasCrdt, hasJobs }: Variant): boolean {
  return hasCrdt ? hasJobs === true : hasMerge
}

export type Release = 1 | 2 | 3

/** What the clocks show when a network starts. All other times are seconds since then. */
export const START = Date.UTC(2030, 0, 1)

/**
 * A lifetime counts from its operation, whose time depends on the order. So expiries are rounded
 * down to this many seconds.
 */
const LIFETIME_STEP = 180

/**
 * When each job is due. `soon` runs during the partition, and `last` keeps the object alive beyond
 * the last look.
 */
const JOBS = { soon: 105, early: 240, first: 300, late: 360, last: 870 }

export const OWNER = createOperatorKey()
export const HEIR = createOperatorKey()

/** What a handler is asked to do. */
export interface Change {
  readonly mark?: string
  /** The timers to set, with their due times. */
  readonly timers?: Readonly<Record<string, number>>
  readonly clear?: string
  readonly replication?: { readonly lifetime?: string; readonly n?: number }
}

interface Answer {
  readonly release: Release
  readonly fields: readonly string[]
  readonly marks: readonly string[]
  readonly replication: { readonly lifetime: unknown; readonly n: number }
  readonly alarms: readonly string[]
}

interface Instance {
  change(change: Change): void
  answer(): Answer
}

/**
 * The name of a timer whose tick adds a mark if it runs at one of these nodes. With `next`, it also
 * sets a timer for that time.
 */
export function tickName(mark: string, nodes: readonly TestNode[], next?: number): string {
  return [mark, nodes.map(({ id }) => id).join(), next].join('/')
}

/** The names of the fields, and their initial values. */
function fieldsOf({ hasCrdt }: Variant, release: Release): [string, string][] {
  const list = hasCrdt ? 'crdt.set()' : '[]'
  const [lifetime, n] = ["'12m'", '3'].map((value) => (hasCrdt ? `crdt.latest(${value})` : value))
  return [
    release === 3 ? ['book', `{ marks: ${list} }`] : ['marks', list],
    ['alarms', list],
    ['replication', `{ lifetime: ${lifetime}, n: ${n} }`]
  ]
}

function methodsOf({ hasMerge, hasJobs, hasCrdt }: Variant, release: Release): string[] {
  const marks = release === 3 ? 'book.marks' : 'marks'
  const [has, add] = hasCrdt ? ['has', 'add'] : ['includes', 'push']
  const change = `change({ mark, timers = {}, clear, replication }) {
    ${hasJobs ? 'const before = this.nextJob()' : ''}
    if (mark) ${hasCrdt ? `this.${marks}.add(mark)` : `this.${marks} = [...new Set([...this.${marks}, mark])].sort()`}
    for (const name in timers) comet.setTimer(name, { at: ${START} + 1000 * timers[name] })
    if (clear) comet.clearTimer(clear)
    if (replication) this.replication = { ...this.replication, ...replication }
    ${hasJobs ? 'if (this.nextJob() !== before) this.schedule()' : ''}
  }`
  const nextJob = `nextJob() {
    return ${JSON.stringify(Object.keys(JOBS))}.find((job) => this.${marks}.${has}(job) && !this.${marks}.${has}('done-' + job))
  }`
  const schedule = `schedule() {
    const due = ${JSON.stringify(JOBS)}[this.nextJob()]
    if (due) comet.setTimer('next', { at: ${START} + 1000 * due })
    else comet.clearTimer('next')
    this.replication.lifetime = { at: ${START} + 1000 * (due ? 900 : 540) }
  }`
  const answer = `answer() {
    const fields = ['marks', 'book'].filter((name) => this[name] !== undefined)
    return { release: ${release}, fields, marks: [...(this.${marks} ?? ['unreadable'])].sort(), replication: this.replication, alarms: [...this.alarms].sort() }
  }`
  const onTimer = `onTimer({ name, due }) {
    const [mark, nodes, next] = name.split('/')
    if (name === 'next') this.alarms.${add}(this.nextJob() + '@' + (due - ${START}) / 1000), this.alarms.sort?.(), this.change({ mark: 'done-' + this.nextJob() })
    else if (nodes === undefined) this.alarms.${add}(name + '@' + (due - ${START}) / 1000 + ' in v${release}')
    else if (nodes.includes(comet.getNodeID())) this.change({ mark, timers: next ? { [mark]: Number(next) } : {} })
  }`
  const onMerge = `onMerge(siblings) {
    const states = siblings.map(({ state }) => state)
    this.${marks} = [...new Set(states.flatMap((state) => state.${marks}))].sort()
    this.alarms = [...new Set(states.flatMap((state) => state.alarms))].sort()
    for (const { replication: { lifetime, n } } of states) {
      if (lifetime !== '12m') this.replication.lifetime = lifetime
      if (n !== 3) this.replication.n = n
    }
    ${hasJobs ? 'this.schedule()' : ''}
  }`
  const onUpgrade = `onUpgrade({ marks = ['upgraded twice'], alarms, replication }) {
    this.book = { marks }
    this.alarms = alarms
    this.replication = replication
    delete this.marks
  }`
  return [
    change,
    answer,
    onTimer,
    ...(hasJobs ? [nextJob, schedule] : []),
    ...(hasMerge && !hasCrdt ? [onMerge] : []),
    ...(hasCrdt && hasJobs ? ['onMerge() { this.schedule() }'] : []),
    ...(release === 3 ? [onUpgrade] : [])
  ]
}

/** The onDelete lets either side delete the object, whoever owns it by then. */
export function objectCode(variant: Variant, release: Release): string {
  return `export default {
    ${fieldsOf(variant, release)
      .map(([name, value]) => `${name}: ${value},`)
      .join('\n')}
    onPut() { this.change(this.first); delete this.first },
    onUpdate(incoming) { this.change(incoming) },
    onDelete() { return true },
    onGet({ payload }) { if (payload) this.change(payload); return this.answer() },
    ${methodsOf(variant, release).join(',\n')}
  }`
}

const compiled = new Map<string, string>()

export async function deployClass(
  variant: Variant,
  node: TestNode,
  name: string,
  release: Release
): Promise<void> {
  const text = `import { crdt } from 'halley-dht/object'
  export default class Subject {
    static ordered = false
    ${fieldsOf(variant, release)
      .map(([name, value]) => `${name} = ${value}`)
      .join('\n')}
    onUpdate(incoming) { this.change(incoming) }
    onDelete() { return true }
    ${methodsOf(variant, release).join('\n')}
  }`
  const code = compiled.get(text) ?? (await classCode(text))
  compiled.set(text, code)
  await node.classes.deploy(name, { code, ...(variant.hasOwner && { ownerKey: OWNER.privateKey }) })
}

/** One object, and the node through which a client uses it. */
export interface Subject {
  readonly variant: Variant
  readonly node: TestNode
  readonly key: string
}

export function asOwner({ hasOwner }: Variant) {
  return hasOwner ? { owned: true, ownerKey: OWNER.privateKey } : {}
}

function instanceOf({ node, key }: Subject) {
  const [name, id] = key.split('/') as [string, string]
  return node.object<Instance>(name, id)
}

export function create(subject: Subject, first: Change): Promise<unknown> {
  const { variant, node, key } = subject
  if (variant.isClass) return instanceOf(subject).change(first)
  return node.put(key, { code: objectCode(variant, 1), value: { first }, ...asOwner(variant) })
}

export function changeByPut({ node, key }: Subject, change: Change): Promise<unknown> {
  return node.put(key, { value: change, update: true })
}

/** A call is the get of an instance. */
export function changeByGet(subject: Subject, change: Change): Promise<unknown> {
  if (subject.variant.isClass) return instanceOf(subject).change(change)
  return subject.node.get(subject.key, { payload: change })
}

/**
 * What a get and `inspect` show. `state` has an item for each sibling, and the other parts one for
 * each distinct value. All are empty without an object.
 */
export type Observation = Readonly<Record<keyof typeof ABSENT, readonly string[]>>

const ABSENT = { state: [], code: [], owner: [], timers: [], alarms: [], expiry: [], copies: [] }

/** An instance whose versions conflict answers no call, so it shows only this. */
export const UNANSWERED = { state: ['CONFLICT'], code: [], alarms: [] }

export async function observe(subject: Subject): Promise<Observation> {
  const answers = await answersOf(subject)
  if (answers?.length === 0) return ABSENT
  const { versions, quorum } = await subject.node.inspect(subject.key)
  const live = versions.filter(({ kind }) => kind === 'value')
  const timers = live.flatMap((version) => version.timers ?? [])
  return {
    ...(answers === undefined ? UNANSWERED : partsOf(answers)),
    owner: distinct(
      live.map(({ ownedBy, handedTo }) => `${nameOf(ownedBy)} to ${nameOf(handedTo)}`)
    ),
    timers: distinct(timers.map(({ name, due }) => `${name}@${secondOf(due)}`)),
    expiry: distinct(live.map(({ expiresAt }) => expiryOf(expiresAt))),
    copies: [String(quorum.n)]
  }
}

function partsOf(answers: readonly Answer[]): Pick<Observation, keyof typeof UNANSWERED> {
  return {
    state: answers
      .map(({ marks, replication: { lifetime, n } }) =>
        [...marks, JSON.stringify(lifetime), n].join(' ')
      )
      .sort(),
    code: distinct(answers.map(({ release, fields }) => `v${release} with ${fields}`)),
    alarms: distinct(answers.flatMap(({ alarms }) => alarms.map(markRepetition)))
  }
}

/** Undefined for an instance in conflict. */
async function answersOf(subject: Subject): Promise<readonly Answer[] | undefined> {
  if (!subject.variant.isClass) {
    const result = await subject.node.get<Answer>(subject.key)
    return result.found ? (result.siblings ?? [result]).map(({ value }) => value!) : []
  }
  try {
    // An instance that does not exist answers with its initial state, which has no marks.
    const answer = await instanceOf(subject).answer()
    return answer.marks.length === 0 ? [] : [answer]
  } catch (error) {
    if (error instanceof HalleyError && error.code === 'CONFLICT') return undefined
    throw error
  }
}

function markRepetition(alarm: string, at: number, all: readonly string[]): string {
  return all.indexOf(alarm) < at ? `${alarm} again` : alarm
}

function nameOf(publicKey = 'none'): string {
  return { [OWNER.publicKey]: 'owner', [HEIR.publicKey]: 'heir' }[publicKey] ?? publicKey
}

function secondOf(time: number): number {
  return (time - START) / 1_000
}

function expiryOf(time: number | undefined): string {
  if (time === undefined) return 'never'
  const steps = Math.floor(secondOf(time) / LIFETIME_STEP)
  return `${(steps * LIFETIME_STEP) / 60}m`
}

function distinct(texts: readonly string[]): string[] {
  return [...new Set(texts)].sort()
}
