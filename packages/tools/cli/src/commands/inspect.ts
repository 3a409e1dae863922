// halley inspect KEY: shows the versions of an object, the nodes that hold them, and the clients in
// its room, but never its state or its code.
//
// "Owner" has two meanings here. `ownedBy` is the public key that owns the object. The field
// `owner`, and "its owner" in the budgets, mean the account that the object's costs are charged to:
// usually the node through which it was put.

import { OBJECT_ROWS_BYTES } from '@halley/class-model'
import {
  aligned,
  askAsOwner,
  type Command,
  columns,
  getJson,
  grouped,
  keyArgument,
  nearestLimit,
  type OwnedOptions,
  plural,
  printableLine,
  quoted,
  shortId,
  type Target,
  type Terminal,
  unless
} from '@halley/cli-kit'
import {
  type BudgetUsage,
  type ExplainedStuck,
  hasRunHandlers,
  isClassName,
  NOBODY,
  type OutboxSummary,
  type SendSummary,
  type Timer,
  type TimerFailure,
  type UpgradeFailure,
  type VersionSummary
} from '@halley/model'
import type { ConnectionsPage, Inspection } from 'halley'
import { showResolving } from './resolving.ts'

/** The gateway's answer. */
export interface Inspected
  extends Pick<Inspection, 'quorum' | 'spent' | 'outbox' | 'stuck' | 'revision' | 'coordinator'> {
  readonly versions: readonly (Omit<VersionSummary, 'dot'> & { readonly version: string })[]
  readonly replicas: readonly {
    readonly node: string
    readonly role: 'home' | 'fallback' | 'leased'
    readonly versions?: readonly string[]
  }[]
  readonly context?: string
  /** Added by the command, if clients have joined the instance. */
  readonly room?: ConnectionsPage
  readonly limits: {
    readonly instructions?: number
    readonly memoryBytes?: number
    readonly stateBytes: number
    readonly valueBytes: number
    readonly siblings: number
  }
}

export function addInspect(program: Command, terminal: Terminal): void {
  program
    .command('inspect')
    .description(
      'Show an object’s metadata. This includes its versions, code hash, owner and size, any timer failures, whether it is stuck, and the nodes that store it.'
    )
    .argument('<key>', 'key of the object', keyArgument)
    .option(
      '--owned',
      'authenticate as the owner, to see the error messages of failed timers and merges'
    )
    .withOwnerKey()
    .withOrdered()
    .withNode()
    .examples('halley inspect greeting')
    .action(async (key: string, options: OwnedOptions) => {
      const { body, context } = await askAsOwner(
        options,
        { action: 'inspect', key },
        { method: 'GET', path: '/inspect' }
      )
      const room = options.ordered ? await connectionsOf(options, key) : undefined
      const all = { ...body, context, ...(room && { room }) }
      terminal.out(options.json ? JSON.stringify(all) : show(key, all as unknown as Inspected))
    })
}

function sizeLimit(
  codeHash: string | undefined,
  { stateBytes, valueBytes }: Inspected['limits']
): number {
  return codeHash === undefined ? valueBytes : stateBytes
}

function show(
  key: string,
  {
    versions,
    replicas,
    quorum,
    spent,
    coordinator,
    limits,
    revision,
    outbox,
    stuck = [],
    room,
    context
  }: Inspected
): string {
  const isRun = hasRunHandlers(versions[0]?.handlers)
  const blocks = versions.map(
    ({
      version,
      kind,
      codeHash,
      owner,
      handlers,
      stateBytes,
      rows,
      timers = [],
      writtenAt,
      expiresAt,
      ownedBy,
      handedTo,
      timerFailures = [],
      upgradeFailure
    }) =>
      aligned([
        ['version', `${version}${kind === 'tombstone' ? ' (deleted)' : ''}`],
        ['code', codeHash === undefined ? undefined : `sha256 ${codeHash}`],
        ['not upgraded', upgradeFailure && showUpgradeFailure(upgradeFailure, ownedBy)],
        ['owner', ownedBy],
        ['handed to', handedTo && showHeir(handedTo)],
        ['handlers', handlers.length === 0 || isRun ? undefined : handlers.join(', ')],
        ['state', `${grouped(stateBytes)} of ${grouped(sizeLimit(codeHash, limits))} bytes`],
        [
          'rows',
          rows &&
            `${grouped(rows.count)}, with ${grouped(rows.bytes)} of ${grouped(OBJECT_ROWS_BYTES)} bytes`
        ],
        ...timers.map((timer) => ['timer', showTimer(timer, timerFailures)] as const),
        ...timerFailures.map((failure) => ['failure', showTimerFailure(failure, ownedBy)] as const),
        ['written', new Date(writtenAt).toISOString()],
        ['put through', owner],
        ['expires', expiresAt === undefined ? undefined : new Date(expiresAt).toISOString()]
      ])
  )
  return [
    revision !== undefined
      ? `${key}: ordered, revision ${revision}`
      : `${key}: ${versions.length} of at most ${limits.siblings} concurrent versions, N=${quorum.n} R=${quorum.r} W=${quorum.w}`,
    ...(isRun ? [showRun(key)] : []),
    ...stuck.map((one) => showStuck(one, versions)),
    blocks.join('\n\n'),
    ...showResolving(key, versions, context),
    ...(outbox === undefined ? [] : showOutbox(outbox)),
    ...(room === undefined ? [] : showConnections(room)),
    revision === undefined ? 'replicas' : 'members of its group',
    columns(replicas.map((replica) => [replica.node, replica.role, showVersions(replica)])),
    aligned([
      ['answered by', coordinator],
      ['each event', showEventLimits(versions, limits)],
      ['used there', showBudget(spent.cpuMicros, 'µs of CPU')],
      ['and sent', showBudget(spent.bytes, 'bytes')],
      ['its owner used', showBudget(spent.ownerCpuMicros, 'µs of CPU')],
      ['and sent', showBudget(spent.ownerBytes, 'bytes')],
      ['calls left', showCalls(spent)],
      ['storage', showStorage(spent.storage)],
      ['nearest limit', nearestLimit(sharesOf({ versions, spent, limits }))]
    ])
  ].join('\n')
}

function showEventLimits(
  versions: Inspected['versions'],
  { instructions, memoryBytes }: Inspected['limits']
) {
  if (!instructions || !memoryBytes || versions.every(({ codeHash }) => codeHash === undefined))
    return undefined
  return `at most ${grouped(instructions)} instructions and ${grouped(memoryBytes)} bytes of memory`
}

function showRun(key: string): string {
  const at = key.indexOf('/')
  return `It is a run of a workflow, and its rows are its journal. "halley run show ${key.slice(0, at)} ${quoted(key.slice(at + 1))}" shows its steps.`
}

/** How much of each limit and budget the object has used. */
function sharesOf({ versions, spent, limits }: Pick<Inspected, 'versions' | 'spent' | 'limits'>) {
  const budget = (limit: string, { spent: used, allowed }: BudgetUsage['bytes']) => ({
    limit,
    used,
    allowed
  })
  const { operations, storage } = spent
  // A single version does not count towards the limit of concurrent ones.
  const concurrent = versions.length > 1 ? versions.length : 0
  return [
    ...versions.map(({ stateBytes, codeHash }) => ({
      limit: 'state',
      used: stateBytes,
      allowed: sizeLimit(codeHash, limits)
    })),
    { limit: 'rows', used: versions[0]?.rows?.bytes ?? 0, allowed: OBJECT_ROWS_BYTES },
    { limit: 'concurrent versions', used: concurrent, allowed: limits.siblings },
    budget('CPU', spent.cpuMicros),
    budget('bytes sent', spent.bytes),
    budget('CPU of its owner', spent.ownerCpuMicros),
    budget('bytes sent by its owner', spent.ownerBytes),
    { limit: 'calls', used: operations.allowed - operations.left, allowed: operations.allowed },
    { limit: 'storage of its owner', used: storage.ownerBytes, allowed: storage.allowed }
  ].filter(({ allowed }) => allowed > 0)
}

function showVersions({ role, versions }: Inspected['replicas'][number]): string {
  if (versions === undefined) return role === 'leased' ? 'not asked' : 'no answer'
  return versions.length === 0 ? 'holds nothing' : versions.join(', ')
}

function showBudget(
  { spent, allowed, penalty, waitMs }: BudgetUsage['bytes'],
  unit: string
): string | undefined {
  if (allowed === 0) return undefined
  const less =
    penalty === 1
      ? ''
      : ` (reduced to ${penalty === 2 ? 'a half' : `1/${penalty}`}, because it was exceeded)`
  const wait = waitMs === 0 ? '' : `; refused for another ${Math.ceil(waitMs / 1_000)} s`
  return `${grouped(spent)} of ${grouped(allowed)} ${unit} in the last minute${less}${wait}`
}

function showCalls({ operations, ownerOperations }: BudgetUsage): string {
  return `${grouped(operations.left)} of ${grouped(operations.allowed)}, of its owner ${grouped(ownerOperations.left)} of ${grouped(ownerOperations.allowed)}`
}

function showStorage({ objectBytes, ownerBytes, allowed }: BudgetUsage['storage']): string {
  return `${grouped(objectBytes)} bytes; all objects of its owner there ${grouped(ownerBytes)} of ${grouped(allowed)}`
}

function showOutbox({ size, waiting, failed }: OutboxSummary): string[] {
  if (waiting.length + failed.length === 0)
    return [`outbox: ${grouped(size)} waiting; only the creator and operators see the sends`]
  const more = size > waiting.length ? `, of which these are the first ${waiting.length}` : ''
  return [
    `outbox: ${grouped(size)} waiting${more}`,
    aligned([
      ...waiting.map((send) => ['waits', showSend(send)] as const),
      ...failed.map((send) => ['failed', showSend(send)] as const)
    ])
  ]
}

function showSend({
  id,
  kind,
  to,
  method,
  sentAt,
  attempts,
  isAnswered,
  error
}: SendSummary): string {
  const what = `${isAnswered ? 'onAnswer of the ' : ''}${kind} ${method} to ${to}`
  const why =
    error === undefined ? '' : `; attempt ${grouped(attempts)}: ${error.code}: ${error.message}`
  return printableLine(`${what}, ${id}, sent ${new Date(sentAt).toISOString()}${why}`)
}

function showTimer(
  { name, due, every, on, failures }: Timer,
  kept: readonly TimerFailure[]
): string {
  const next = every === undefined ? 'once' : `every ${grouped(every)} ms`
  const where = on === 'primary' ? '' : ', separately at each replica'
  const why = kept.some(({ timer }) => timer === name) ? '' : ', "halley logs" says why'
  const failed = failures === undefined ? '' : `; has failed ${plural(failures, 'time')}${why}`
  return `${name}: ${new Date(due).toISOString()}, ${next}${where}${failed}`
}

function showHeir(heir: string): string {
  return heir === NOBODY
    ? 'nobody, so its code never changes'
    : `${printableLine(heir)}, which has yet to adopt it`
}

export function showTimerFailure(failure: TimerFailure, ownedBy: string | undefined): string {
  const { timer, at, code, message, line, isDropped } = failure
  const why = showMessage(message, ownedBy)
  const when = `${isDropped ? 'was dropped' : 'failed'} at ${new Date(at).toISOString()}`
  return printableLine(
    `the timer ${timer} ${when} with ${code}${line === undefined ? '' : ` in line ${line}`}${why}`
  )
}

export function showStuck(stuck: ExplainedStuck, versions: Inspected['versions']): string {
  const { kind, since, code, message, cause, remedy } = stuck
  const ownedBy = versions.findLast((version) => version.ownedBy)?.ownedBy
  return aligned([
    ['stuck', `since ${new Date(since).toISOString()}: ${cause}`],
    ['error', kind === 'siblings' ? undefined : `${code}${showMessage(message, ownedBy)}`],
    ['what to do', remedy]
  ])
}

function showUpgradeFailure(
  { code, message }: UpgradeFailure,
  ownedBy: string | undefined
): string {
  return printableLine(
    `this version is kept for the next deploy, and does not run. Its upgrade failed with ${code}${showMessage(message, ownedBy)}`
  )
}

function showMessage(message: string | undefined, ownedBy: string | undefined): string {
  if (message !== undefined) return `: ${message}`
  const who =
    ownedBy === undefined
      ? 'an operator of the node that put it sees'
      : '"halley inspect --owned" shows'
  return `; the object hides its state, so only ${who} the message`
}

/**
 * Errors that only mean that there is nothing to show: the key is no room, the node has no rooms,
 * or the caller may inspect but not see users.
 */
const NOT_SHOWN = [
  'CLASS_UNKNOWN',
  'KEY_INVALID',
  'NOT_A_ROOM',
  'NOT_A_HOME',
  'RIGHT_MISSING',
  'ADMIN_ONLY'
]

/**
 * A connection's info and presence are cut off after this many characters. `--json` has them whole.
 */
const VALUE_CHARACTERS = 60

/**
 * The clients that have joined an instance's room. Undefined if there are none to show.
 * @throws CliError as `ask`
 */
async function connectionsOf(target: Target, key: string): Promise<ConnectionsPage | undefined> {
  const [, name = '', id = ''] = /^([^/]+)\/(.+)$/s.exec(key) ?? []
  if (!isClassName(name)) return undefined
  const path = `/v1/rooms/${name}/${encodeURIComponent(id)}`
  const page = await getJson<ConnectionsPage>(target, path).catch(unless(...NOT_SHOWN))
  return page?.count === 0 ? undefined : page
}

function showConnections({ count, connections }: ConnectionsPage): string[] {
  const more =
    count > connections.length ? `, of which these are the first ${connections.length}` : ''
  const rows = connections.map(({ id, user, address, gateway, joinedAt, info, presence }) => {
    const joined = new Date(joinedAt).toISOString()
    const cells = [
      id,
      user ?? '-',
      address ?? '-',
      shortId(gateway),
      joined,
      brief(info),
      brief(presence)
    ]
    return cells.map(printableLine)
  })
  return [
    `connections: ${grouped(count)}${more}`,
    columns([['id', 'user', 'address', 'gateway', 'joined', 'info', 'presence'], ...rows])
  ]
}

function brief(value: unknown): string {
  const characters = [...(JSON.stringify(value) ?? '-')]
  return (
    characters.slice(0, VALUE_CHARACTERS).join('') +
    (characters.length > VALUE_CHARACTERS ? '…' : '')
  )
}
