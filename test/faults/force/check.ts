// Consistency checkers for the fault tests. Each examines the clients' history for one kind of
// anomaly. history.ts defines the terms: calls, tags and the uses of keys.
import { type Call, type History, type Shown, shownTo, tagOf, usageOf } from './history.ts'

export interface Violation {
  readonly check: string
  readonly key: string
  readonly message: string
}

type Checker = (story: Story) => Violation[]

/** Runs all checkers on the calls of each key. */
export function check(history: History): Violation[] {
  const stories = storiesOf(history)
  return [...stories.values()].flatMap((story) => CHECKERS.flatMap((checker) => checker(story)))
}

/**
 * Checks what a node shows after a backup was restored into it. It must have every write that was
 * acknowledged before the backup began, and none that began after its end.
 */
export function checkRestored(
  calls: readonly Call[],
  backup: Pick<Call, 'startedAt' | 'endedAt'>,
  lastLook: readonly Call[]
): Violation[] {
  const known = calls
    .filter(({ startedAt }) => startedAt < backup.endedAt)
    .map(({ answer, ...call }) =>
      answer !== undefined && (call.op === 'get' || call.endedAt < backup.startedAt)
        ? { ...call, answer }
        : call
    )
  // `damaged` excuses the loss of a write that a get returned, but that was not acknowledged before
  // the backup began. Such a write may have reached its node only after that node was copied.
  return check({ calls: known, lastLook, calm: [], damaged: true }).map((found) => ({
    ...found,
    message: `after a restore: ${found.message}`
  }))
}

/** The part of the history that belongs to one key. */
interface Story {
  readonly key: string
  readonly calls: readonly Call[]
  readonly lastLook: readonly Call[]
  readonly history: History
  readonly byId: ReadonlyMap<number, Call>
}

// A get returns only values that a client has written to that key before.
const genuine: Checker = ({ key, calls, lastLook }) => {
  const writtenAt = new Map(
    calls.flatMap((call) => (tagOf(call) === undefined ? [] : [[tagOf(call), call.startedAt]]))
  )
  return [...calls, ...lastLook].flatMap((call) =>
    shownTo(call)
      .flatMap(({ tags }) => tags)
      .filter((tag) => (writtenAt.get(tag) ?? Number.POSITIVE_INFINITY) > call.endedAt)
      .map((tag) =>
        violation('genuine', key, `call ${call.id} is shown ${tag}, which no client had written`)
      )
  )
}

// At the end, all nodes answer, and their answers are equal.
const agreed: Checker = ({ key, lastLook }) => {
  const answers = new Map<string, string>()
  for (const { node, answer } of lastLook) {
    const said =
      answer === undefined
        ? 'nothing'
        : !answer.ok
          ? answer.code
          : 'shown' in answer
            ? versionsOf(answer.shown)
            : ''
    answers.set(said, `${answers.get(said) ?? ''} ${node}`)
  }
  const failed = lastLook.some(({ answer }) => answer?.ok !== true)
  if (!failed && answers.size <= 1) return []
  const told = [...answers]
    .map(([said, nodes]) => `${nodes.trim()}: ${said || 'no object'}`)
    .join('; ')
  return [
    violation(
      'agreed',
      key,
      failed ? `not every node answers: ${told}` : `the nodes differ: ${told}`
    )
  ]
}

// A write that was acknowledged, or that a get returned, must be safe at the end. It is safe if it
// can still be read, or if a delete or a safe put has superseded it. A write with a context
// supersedes the writes that its client had read. A put without a context may supersede any write
// that began before the put was acknowledged.
const kept: Checker = (story) => {
  const { key, calls, lastLook, history } = story
  const final = new Set(lastLook.flatMap(shownTo).flatMap(({ tags }) => tags))
  const shown = new Map<string, number>()
  for (const call of calls)
    for (const { tags } of shownTo(call))
      for (const tag of tags) if (!shown.has(tag)) shown.set(tag, call.id)
  const safe = safeTags(story, final)
  const violations: Violation[] = []
  for (const write of calls.toSorted((a, b) => b.startedAt - a.startedAt)) {
    const tag = tagOf(write)
    if (tag === undefined || write.op !== 'put' || safe.has(tag)) continue
    const reader = shown.get(tag)
    if (write.answer?.ok === true)
      violations.push(
        violation('kept', key, `${tag}, acknowledged by call ${write.id} (${write.node}), is lost`)
      )
    else if (reader !== undefined && !history.damaged)
      violations.push(violation('kept', key, `${tag}, shown by call ${reader}, is lost`))
  }
  return violations
}

// A put supersedes the versions that its context covers. No get returns both.
const causal: Checker = (story) => {
  const { key, calls, lastLook } = story
  const replaced = new Map<string, { by: Call; versions: ReadonlySet<string> }>()
  for (const by of calls) {
    const tag = tagOf(by)
    const versions = namedBy(story, by)
    if (by.op === 'put' && tag !== undefined && versions.size > 0)
      replaced.set(tag, { by, versions })
  }
  return [...calls, ...lastLook].flatMap((call) => {
    const shown = shownTo(call)
    return shown.flatMap((one) => {
      const write = replaced.get(tagOf(one) as string)
      const back = write && shown.find(({ version }) => write.versions.has(version))
      if (write === undefined || back === undefined) return []
      const message = `call ${call.id} is shown ${back.version} beside call ${write.by.id}'s write, whose context covered it`
      return [violation('causal', key, message)]
    })
  })
}

// Versions that an acknowledged delete has covered do not come back.
const buried: Checker = (story) => {
  const { key, calls, lastLook } = story
  const final = new Map(
    lastLook.flatMap((call) => shownTo(call).map(({ version }) => [version, call.id] as const))
  )
  return calls.flatMap((call) => {
    if (call.op !== 'delete' || call.answer?.ok !== true) return []
    return [...namedBy(story, call)]
      .filter((version) => final.has(version))
      .map((version) =>
        violation(
          'buried',
          key,
          `call ${final.get(version)} is shown ${version}, which call ${call.id} had deleted`
        )
      )
  })
}

// While there are no faults, a get of a set returns every tag that was acknowledged before the get
// began.
const fresh: Checker = ({ key, calls, history }) => {
  if (usageOf(key) !== 'set') return []
  return history.calm.flatMap(([from, to]) => {
    const during = calls.filter(({ startedAt, endedAt }) => startedAt >= from && endedAt < to)
    const writes = during.filter(({ op, answer }) => op === 'put' && answer?.ok === true)
    return during.flatMap((read) => {
      if (read.op !== 'get' || read.answer?.ok !== true) return []
      const seen = new Set(shownTo(read).flatMap(({ tags }) => tags))
      return writes
        .filter((write) => write.endedAt < read.startedAt && !seen.has(tagOf(write) as string))
        .map((write) =>
          violation(
            'fresh',
            key,
            `call ${read.id} is not shown ${tagOf(write)}, acknowledged before by call ${write.id}`
          )
        )
    })
  })
}

// A get that finds concurrent versions may return a single `value` only if all of them were put
// without a context. Otherwise it has to report a conflict.
const conflicts: Checker = ({ key, calls, lastLook, byId }) => {
  const hasContext = ({ basis }: Call): boolean => {
    const answer = basis === undefined ? undefined : byId.get(basis)?.answer
    return answer?.ok === true && answer.context !== undefined
  }
  const withContext = new Set(calls.filter(hasContext).map(tagOf))
  return [...calls, ...lastLook].flatMap(({ id, answer }) => {
    if (answer?.ok !== true || !('shown' in answer) || !answer.hasValue || answer.shown.length < 2)
      return []
    if (!answer.shown.some((one) => withContext.has(tagOf(one)))) return []
    return violation(
      'conflicts',
      key,
      `call ${id} is shown one value for ${versionsOf(answer.shown)}`
    )
  })
}

const CHECKERS: readonly Checker[] = [genuine, agreed, kept, causal, buried, fresh, conflicts]

function storiesOf(history: History): Map<string, Story> {
  const byId = new Map(history.calls.map((call) => [call.id, call]))
  const stories = new Map<string, Story & { calls: Call[]; lastLook: Call[] }>()
  const of = (key: string) => {
    const story = stories.get(key) ?? { key, calls: [], lastLook: [], history, byId }
    stories.set(key, story)
    return story
  }
  for (const call of history.calls) of(call.key).calls.push(call)
  for (const call of history.lastLook) of(call.key).lastLook.push(call)
  return stories
}

/**
 * The versions that a write supersedes: those that its client received together with the context.
 */
function namedBy({ byId }: Story, { basis }: Call): Set<string> {
  const source = basis === undefined ? undefined : byId.get(basis)
  return new Set(source === undefined ? [] : shownTo(source).map(({ version }) => version))
}

/**
 * The tags that count as not lost (see `kept`): those that can be read at the end, and those that a
 * delete or a put with a safe tag may have superseded.
 */
function safeTags(
  { key, calls, byId }: Story,
  final: ReadonlySet<string>
): Set<string | undefined> {
  const safe = new Set<string | undefined>(final)
  if (usageOf(key) === 'set') return safe
  const puts = calls.filter(({ op }) => op === 'put')
  const supersede = (by: Call): void => {
    if (by.basis === undefined) {
      const until = by.answer?.ok === true ? by.endedAt : Number.POSITIVE_INFINITY
      for (const put of puts) if (put.startedAt < until) safe.add(tagOf(put))
      return
    }
    const source = byId.get(by.basis)
    for (const { tags } of source === undefined ? [] : shownTo(source))
      for (const tag of tags) safe.add(tag)
  }
  for (const call of calls) if (call.op === 'delete') supersede(call)
  const byTag = new Map(puts.map((put) => [tagOf(put), put]))
  // The loop also visits the tags that it adds.
  for (const tag of safe) {
    const put = byTag.get(tag)
    if (put !== undefined) supersede(put)
  }
  return safe
}

function versionsOf(shown: readonly Shown[]): string {
  return shown
    .map(({ version }) => version)
    .sort()
    .join(' ')
}

function violation(name: string, key: string, message: string): Violation {
  return { check: name, key, message }
}
