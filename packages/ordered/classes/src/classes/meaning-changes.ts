// Tells an author when a deploy changes what unchanged source means, because another release of Halley has compiled it (dht/model/src/meaning.ts).
// It searches the code for the features that have changed. That can only guess, so it only warns.
import {
  declaredRules,
  hasIntl,
  hasReads,
  isWorkflow,
  JOIN_METHOD,
  LEVELS,
  type Meaning,
  meaningOf,
  RULES,
  requestedGroups
} from '@halley/model'
import { originOf } from '@halley/sandbox/source-map'
import type { Description } from './record.ts'

export interface Version extends Description {
  /** Undefined if the cluster cannot supply it. */
  readonly code: string | undefined
}

/** A change of release 0.6.0. */
interface Change {
  readonly name: string
  /** The sandbox implements `followsDom`, so a node before 0.6.0 ignores it. The disposal is part of the bundle. */
  readonly fact: keyof Pick<Meaning, 'followsDom' | 'hasStandardDisposal'>
  /** Whether it can concern this kind of code. */
  concerns(code: string): boolean
  readonly use: RegExp
  /** The behaviour since 0.6.0, and before. */
  readonly now: string
  readonly before: string
  /** Only for a change that can skip a check or fail a call. Even a first deploy warns of those, because the source may be older than the cluster. */
  readonly advice?: string
}

const LISTENERS = /\b(?:addEventListener|onabort)\b/g
const TIME = String.raw`\d{1,6}(?:e\d)?`

const hasEvents = (code: string): boolean => requestedGroups(code).includes('events')

const CHANGES: readonly Change[] = [
  {
    name: 'listeners',
    fact: 'followsDom',
    concerns: isWorkflow,
    use: LISTENERS,
    now: 'the error of a listener is only logged, so the other listeners and the code that dispatched the event continue, and onabort runs in its turn',
    before:
      'the error of a listener stops the other listeners and reaches the code that dispatched the event, and onabort runs first',
    advice: 'if an error has to stop the run, call the function directly'
  },
  {
    name: 'listeners',
    fact: 'followsDom',
    concerns: (code) => !isWorkflow(code) && hasEvents(code),
    use: LISTENERS,
    now: 'the error of a listener is thrown only after the other listeners have run, and onabort runs in its turn',
    before: 'the error of a listener stops the other listeners, and onabort runs first',
    advice: 'to stop the others, call event.stopImmediatePropagation()'
  },
  {
    name: 'AbortSignal.timeout',
    fact: 'followsDom',
    concerns: hasEvents,
    // A literal time is valid under both meanings.
    use: new RegExp(
      String.raw`\bAbortSignal\.timeout\b(?!\(${TIME}(?:\*${TIME}){0,3}\))|(?<=\}=)AbortSignal\b(?!\.)`,
      'g'
    ),
    now: 'AbortSignal.timeout throws a TypeError if its argument is undefined, NaN, negative or Infinity',
    before: 'AbortSignal.timeout accepts any argument',
    advice: 'pass no signal where there is no timeout'
  },
  {
    name: 'AbortSignal.any',
    fact: 'followsDom',
    concerns: hasEvents,
    use: /\bAbortSignal\.any\b/g,
    now: 'a signal of AbortSignal.any is aborted before any listener runs, and its own listeners run last',
    before: 'a signal of AbortSignal.any aborts in its turn among the listeners of its source'
  },
  {
    name: 'comet.signal',
    fact: 'followsDom',
    concerns: (code) =>
      declaredRules(code) >= RULES.declaredCleanup && /\bcomet\d*\.signal\b|\}=comet\d*[;,]/.test(code),
    use: /\b(?:addEventListener|onabort|AbortSignal\.any)\b|\.reason\b/g,
    now: 'a cancelled run that returns ends as cancelled if it has read the abort from comet.signal or a derived signal, or if a listener has changed its steps or its result',
    before:
      'a cancelled run that returns ends as cancelled if it has read comet.signal.aborted, even in a listener'
  },
  {
    name: 'AsyncDisposableStack',
    fact: 'hasStandardDisposal',
    concerns: (code) => isWorkflow(code) && code.includes('new AsyncDisposableStack'),
    use: /\[Symbol\.dispose\]/g,
    now: 'an AsyncDisposableStack awaits only [Symbol.asyncDispose], and not the result of [Symbol.dispose]',
    before: 'an AsyncDisposableStack also awaits the result of [Symbol.dispose]',
    advice: 'rename an asynchronous disposer'
  },
  {
    name: 'DisposableStack',
    fact: 'hasStandardDisposal',
    concerns: (code) => !isWorkflow(code),
    use: /\b(?:typeof |globalThis\.)(?:Async)?DisposableStack\b/g,
    now: 'a class has the globals DisposableStack, AsyncDisposableStack and SuppressedError',
    before: 'a class lacks the globals DisposableStack, AsyncDisposableStack and SuppressedError'
  }
]

/** @param former undefined for a new class @param readByAll the lowest protocol level of the members */
export function changesOfMeaning(
  former: Version | undefined,
  next: Version & { readonly code: string },
  readByAll: number
): string[] {
  const warnings = CHANGES.flatMap((change) => warningOf(change, former?.code, next.code) ?? [])
  const ignored = readByAll < LEVELS.release06 ? changesIgnoredBefore06(next.code) : []
  if (ignored.length > 0)
    warnings.push(
      `a node of the cluster runs a release before 0.6.0, which treats ${ignored.join(', ')} differently, so ${next.isWorkflow ? 'a run that moves between nodes may fail with REPLAY_DIFFERS' : 'a result may depend on the node'}; upgrade all nodes first`
    )
  if (former?.code === undefined) return warnings
  return [...changesBefore06({ ...former, code: former.code }, next), ...warnings]
}

/** The features of the code to which a node before 0.6.0 gives their earlier meaning. */
export function changesIgnoredBefore06(code: string): string[] {
  if (!meaningOf(code).followsDom) return []
  return CHANGES.filter((change) => change.fact === 'followsDom' && uses(code, change)).map(
    ({ name }) => name
  )
}

function warningOf(change: Change, former: string | undefined, code: string): string | undefined {
  if (!uses(code, change)) return undefined
  const { fact, now, before, advice } = change
  const isNew = meaningOf(code)[fact]
  const isChanged =
    former === undefined
      ? isNew && advice !== undefined && isInOwnFiles(code, change.use)
      : uses(former, change) && meaningOf(former)[fact] !== isNew
  if (!isChanged) return undefined
  if (!isNew) return `a release before 0.6.0 has compiled this code, so ${before}`
  return `since 0.6.0, ${now}${advice === undefined ? '' : `; ${advice}`}`
}

function uses(code: string, { concerns, use }: Change): boolean {
  return concerns(code) && code.search(use) >= 0
}

/** Packages are written for the standard, so only the author's own code can expect anything else. */
function isInOwnFiles(code: string, use: RegExp): boolean {
  return code
    .split('\n')
    .some((text, line) => text.matchAll(use).some(({ index }) => originOf(code, line + 1, index + 1)))
}

function changesBefore06(
  former: Version & { readonly code: string },
  next: Version & { readonly code: string }
): string[] {
  const [before, after] = [meaningOf(former.code), meaningOf(next.code)]
  const warnings: string[] = []
  if (changesLocales(former.code, next.code)) warnings.push(NEW_LOCALES)
  if (changesStreams(former.code, next.code)) warnings.push(NEW_STREAMS)
  const checking = after.rechecksConnections ? next.code : former.code
  if (
    before.rechecksConnections !== after.rechecksConnections &&
    hasReads(checking) &&
    checking.includes(JOIN_METHOD)
  )
    warnings.push(after.rechecksConnections ? NEW_CHECKS : NO_CHECKS)
  if (
    former.queries?.length &&
    next.queries?.length &&
    after.omitsFailedUpgrades &&
    !before.omitsFailedUpgrades
  )
    warnings.push(NEW_OMISSIONS)
  return warnings
}

const NEW_CHECKS =
  'if onJoin reads another instance, it now runs again after each deploy and whenever that read changes, and disconnects the clients that it refuses; skip rules for newcomers while comet.caller.watching is true'
const NO_CHECKS =
  'a release before 0.5.0 has compiled this code, so a client stays in a room even if what onJoin has read changes; to have connections checked again, deploy it from its source'
const NEW_OMISSIONS =
  'queries no longer fail with INDEX_BUILDING if an instance cannot be upgraded, but leave it out; where a list must be complete, check "unindexed" and "isProvisional" of its pages'

/** Signs that code would notice that streams and DOMException now follow the standards: it creates them, or may read the code of an abort. */
const OWN_STREAMS = /\b(?:new|extends) (?:(?:Readable|Writable|Transform)Stream|DOMException)\b/
const ABORTS = /\bAbort(?:Signal|Controller)\b/

const NEW_STREAMS =
  'streams and DOMException now follow the standard, as in Node.js: an abort or a timeout has a number as its code, and a stream refuses invalid calls'
const NEW_LOCALES =
  'localeCompare and toLocaleString now follow en-US, as in browsers: "a" sorts before "B", and 1000 is written 1,000'

function changesStreams(former: string, code: string): boolean {
  const isRevised = declaredRules(former) < RULES.standards && declaredRules(code) >= RULES.standards
  return isRevised && (OWN_STREAMS.test(former) || (ABORTS.test(former) && /\.code\b/.test(former)))
}

/** Whether localeCompare and toLocaleString change, because the former code was bundled by a release of Halley without Intl. */
function changesLocales(former: string, code: string): boolean {
  const gainsIntl = hasIntl(code) && !hasIntl(former)
  return gainsIntl && /\.(?:localeCompare|toLocale(?:Date|Time)?String)\b/.test(former)
}
